# The objects whose overviews test_ui_overviews.py opens: one of every common kind, and a few that are broken.
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: storefront, namespace: shop}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: shop}
data:
  currency: EUR
  banner.html: <img src=x onerror=document.title=1>
binaryData: {logo.png: iVBORw0KGgoAAAAN}
---
apiVersion: v1
kind: Secret
metadata:
  name: database
  namespace: shop
  annotations:
    kubectl.kubernetes.io/last-applied-configuration: '{"stringData":{"password":"swordfish"}}'
    kapp.k14s.io/original: '{"data":{"password":"c3dvcmRmaXNo"}}'
stringData: {password: swordfish, user: cashier}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: archive}
provisioner: kubernetes.io/no-provisioner
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk-1}
spec:
  storageClassName: archive
  capacity: {storage: 24578788Ki}
  accessModes: [ReadWriteOnce]
  hostPath: {path: /srv/disk-1}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: receipts, namespace: shop}
spec: {storageClassName: archive, accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: storefront
  namespace: shop
  annotations: {homepage: "javascript:document.title=1"}
spec:
  replicas: 3
  selector: {matchLabels: {app: storefront}}
  template:
    metadata: {labels: {app: storefront}}
    spec:
      serviceAccountName: storefront
      containers:
        - name: web
          image: podium/web
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 1}
          resources: {requests: {cpu: 100m, memory: 32Mi}, limits: {memory: 64Mi}}
          env:
            - {name: REGION, value: eu-west}
            - {name: PASSWORD, valueFrom: {secretKeyRef: {name: database, key: password}}}
          volumeMounts: [{name: settings, mountPath: /etc/shop}]
      volumes: [{name: settings, configMap: {name: settings}}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ledger, namespace: shop}
spec:
  replicas: 1
  serviceName: ledger
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      containers: [{name: main, image: podium/web}]
      volumes: [{name: receipts, persistentVolumeClaim: {claimName: receipts}}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: collector, namespace: shop}
spec:
  selector: {matchLabels: {app: collector}}
  template:
    metadata: {labels: {app: collector}}
    spec: {containers: [{name: main, image: podium/web}]}
---
apiVersion: apps/v1
kind: ReplicaSet
metadata: {name: cache, namespace: shop}
spec:
  selector: {matchExpressions: [{key: app, operator: In, values: [cache]}]}
  template:
    metadata: {labels: {app: cache}}
    spec: {containers: [{name: main, image: podium/web}]}
---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, namespace: shop}
spec:
  completions: 2
  template:
    spec: {restartPolicy: Never, containers: [{name: main, image: podium/sh, command: [sh, -c, date]}]}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: report, namespace: shop}
spec:
  schedule: 30 2 29 2 *
  jobTemplate:
    metadata: {labels: {task: report}}
    spec:
      template:
        spec: {restartPolicy: Never, containers: [{name: main, image: podium/sh, command: [sh, -c, date]}]}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: storefront, namespace: shop}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: storefront}
  minReplicas: 3
  maxReplicas: 9
  metrics: [{type: Resource, resource: {name: memory, target: {type: AverageValue, averageValue: 49152Ki}}}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: storefront, namespace: shop}
spec: {minAvailable: 2, selector: {matchLabels: {app: storefront}}}
---
apiVersion: v1
kind: Service
metadata: {name: storefront, namespace: shop}
spec: {selector: {app: storefront}, ports: [{name: http, port: 7431, targetPort: http}]}
---
apiVersion: v1
kind: Service
metadata: {name: checkout, namespace: shop}
spec: {selector: {app: checkout}, ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {name: bank, namespace: shop}
spec: {type: ExternalName, externalName: bank.example}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: warehouse, namespace: shop, labels: {kubernetes.io/service-name: warehouse}}
addressType: IPv4
ports: [{port: 5432}]
endpoints: [{addresses: [192.0.2.7]}]
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: edge}
spec: {controller: example.com/edge}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: storefront, namespace: shop}
spec:
  ingressClassName: edge
  tls: [{hosts: [pay.localhost]}]
  rules:
    - host: shop.localhost
      http:
        paths:
          - {path: /, pathType: Prefix, backend: &backend {service: {name: storefront, port: {name: http}}}}
          - {path: "/api(/|$)(.*)", pathType: ImplementationSpecific, backend: *backend}
    - host: pay.localhost
      http: {paths: [{path: /cart, pathType: Exact, backend: *backend}]}
    - host: "*.shop.localhost"
      http: {paths: [{path: /, pathType: Prefix, backend: *backend}]}
    - http: {paths: [{path: /status, pathType: Prefix, backend: *backend}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: admin, namespace: shop}
spec: {ingressClassName: nginx, defaultBackend: {service: {name: storefront, port: {number: 7431}}}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: ledger, namespace: shop}
spec:
  podSelector: {matchLabels: {app: ledger}}
  policyTypes: [Ingress, Egress]
  ingress: [{from: [{podSelector: {matchLabels: {app: storefront}}}], ports: [{port: 8080}]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: observer, namespace: shop}
rules:
  - {apiGroups: ["", apps, batch], resources: [services, deployments, cronjobs], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: observers, namespace: shop}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: observer}
subjects: [{kind: ServiceAccount, name: storefront, namespace: shop}]
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: budget, namespace: shop}
spec: {hard: {pods: "20", requests.storage: 52428800Ki}}
---
apiVersion: v1
kind: LimitRange
metadata: {name: sizes, namespace: shop}
spec: {limits: [{type: PersistentVolumeClaim, max: {storage: 20Gi}}]}
---
apiVersion: v1
kind: Event
metadata: {name: sold-out, namespace: shop}
involvedObject: {apiVersion: apps/v1, kind: Deployment, name: storefront, namespace: shop}
type: Warning
reason: SoldOut
message: <img src=x onerror=document.title=1>
---
# The custom kind has the name of a built-in kind, as Knative's Service does.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: services.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Service, plural: services}
  versions:
    - name: v1
      served: true
      storage: true
      additionalPrinterColumns: [{name: Database engine, type: string, jsonPath: .spec.engine}]
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              x-kubernetes-preserve-unknown-fields: true
              properties:
                engine: {type: string, description: The software that stores the data. It cannot be changed.}
                size: {x-kubernetes-int-or-string: true, description: The size of the disk.}
                backup:
                  type: object
                  description: How the data is backed up.
                  properties:
                    enabled: {type: boolean}
                    since: {type: string, format: date-time}
            status: {type: object, x-kubernetes-preserve-unknown-fields: true}
---
apiVersion: example.com/v1
kind: Service
metadata: {name: orders, namespace: shop}
spec:
  engine: postgres
  size: 24578788Ki
  backup: {enabled: false, since: "2026-01-05T10:00:00Z"}
  secretName: database
  clients: [{apiVersion: apps/v1, kind: Deployment, name: storefront, weight: 2}]
  homepage: "javascript:document.title=1"
status:
  conditions: [{type: Ready, status: "True", reason: Provisioned}]
