apiVersion: apps/v1
kind: Deployment
metadata:
  name: app-{{ .Iteration }}
spec:
  replicas: 2
  selector:
    matchLabels:
      app: app-{{ .Iteration }}
  {{- template "pod" (dict "number" .Iteration "restartPolicy" "Always") }}
