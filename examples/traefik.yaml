# Traefik as the Ingress controller of the class `traefik`, with a middleware `login@file` that asks for a password.
apiVersion: v1
kind: Namespace
metadata: {name: traefik}
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: traefik}
spec: {controller: traefik.io/ingress-controller}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: traefik, namespace: traefik}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: traefik}
rules:
  - {apiGroups: [""], resources: [nodes, secrets, services], verbs: [get, list, watch]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
  - {apiGroups: [networking.k8s.io], resources: [ingressclasses, ingresses], verbs: [get, list, watch]}
  - {apiGroups: [networking.k8s.io], resources: [ingresses/status], verbs: [update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: traefik}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: traefik}
subjects: [{kind: ServiceAccount, name: traefik, namespace: traefik}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: middlewares, namespace: traefik}
data:
  # The user is `ann`, and the password is `example`. `htpasswd -nB USER` prints such a line.
  login.yaml: |
    http: {middlewares: {login: {basicAuth: {users: ["ann:$apr1$WLsAKnMr$u1lWG7fczmOb4UilGLzQ7/"]}}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: traefik, namespace: traefik}
spec:
  selector: {matchLabels: {app: traefik}}
  template:
    metadata: {labels: {app: traefik}}
    spec:
      serviceAccountName: traefik
      containers:
        - name: traefik
          image: traefik:v3.7
          args:
            - --entrypoints.web.address=:8000
            - --providers.kubernetesingress.ingressendpoint.publishedservice=traefik/traefik
            - --providers.file.directory=/etc/middlewares
            - --global.checknewversion=false
          readinessProbe: {tcpSocket: {port: 8000}, periodSeconds: 2}
          volumeMounts: [{name: middlewares, mountPath: /etc/middlewares}]
      volumes: [{name: middlewares, configMap: {name: middlewares}}]
---
apiVersion: v1
kind: Service
metadata: {name: traefik, namespace: traefik}
spec:
  type: LoadBalancer
  selector: {app: traefik}
  ports: [{port: 80, targetPort: 8000}]
