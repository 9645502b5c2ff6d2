# The order, the missing Namespace and the replicas are those of an awkward but usual install.yaml.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: notes
  annotations: {cert-manager.io/inject-ca-from: ops/serving}
webhooks:
  - name: notes.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    clientConfig: {service: {namespace: ops, name: webhooks, path: /mutate}}
    rules:
      - {operations: [CREATE], apiGroups: [example.com, ""], apiVersions: [v1], resources: [notes, pods]}
---
apiVersion: example.com/v2
kind: Note
metadata: {name: built-in}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: notes, namespace: ops}
spec:
  replicas: 2
  selector: {matchLabels: {app: notes}}
  template:
    metadata: {labels: {app: notes}}
    spec:
      serviceAccountName: notes-operator-controller-manager-with-a-long-name
      nodeSelector: {pool: system}
      securityContext: {runAsUser: 1234, fsGroup: 1234}
      containers:
        - {name: kube-rbac-proxy, image: proxy}
        - name: manager
          image: notes
          command: [/manager]
          args: [--greeting=$(GREETING), --kubeconfig, /production]
          ports: [{name: webhooks, containerPort: 9443}]
          envFrom: [{configMapRef: {name: settings}}]
          env:
            - {name: PATH, value: /production}
            - {name: KUBECONFIG, value: /production}
            - {name: KUBERNETES_SERVICE_PORT, value: "1"}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          volumeMounts:
            - {name: scratch, mountPath: /tmp}
            - {name: certificate, mountPath: /tmp/podium-notes/certs}
            - {name: settings, mountPath: /etc/podium-notes}
            - {name: settings, mountPath: /podium-notes.txt, subPath: GREETING}
            - {name: settings, mountPath: /usr/bin}
            - {name: host, mountPath: /podium-notes-host}
      volumes:
        - {name: scratch, emptyDir: {medium: Memory}}
        - {name: certificate, secret: {secretName: serving-tls}}
        - {name: settings, configMap: {name: settings}}
        - {name: host, hostPath: {path: /usr/share}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: ops}
data: {GREETING: hello, LD_LIBRARY_PATH: /production}
---
apiVersion: v1
kind: Service
metadata: {name: webhooks, namespace: ops}
spec:
  selector: {app: notes}
  ports: [{port: 443, targetPort: webhooks}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: notes-operator-controller-manager-with-a-long-name, namespace: ops}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: notes}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: notes-operator-controller-manager-with-a-long-name, namespace: ops}]
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: serving, namespace: ops}
spec: {secretName: serving-tls, dnsNames: [webhooks.ops.svc], issuerRef: {name: self-signed}}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: notes, namespace: ops}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: notes.example.com
  annotations: {cert-manager.io/inject-ca-from: ops/serving}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Note, plural: notes}
  conversion:
    strategy: Webhook
    webhook:
      conversionReviewVersions: [v1]
      clientConfig: {service: {namespace: ops, name: webhooks, path: /convert}}
  versions:
    - name: v1
      served: true
      storage: true
      schema: &schema {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
    - {name: v2, served: true, storage: false, schema: *schema}
