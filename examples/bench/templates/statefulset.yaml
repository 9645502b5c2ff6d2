apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: app-{{ .Iteration }}
spec:
  replicas: 3
  serviceName: app-{{ .Iteration }}
  selector:
    matchLabels:
      app: app-{{ .Iteration }}
  {{- template "pod" (dict "number" .Iteration "restartPolicy" "Always") }}
