apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: {{ .replicas }}
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      containers:
        - name: web
          image: registry.k8s.io/pause:3.10
          ports: [{containerPort: 80}]
          resources:
            requests: {cpu: 10m, memory: 10Mi}
