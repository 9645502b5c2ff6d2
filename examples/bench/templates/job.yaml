apiVersion: batch/v1
kind: Job
metadata:
  name: app-{{ .Iteration }}
spec:
  {{- template "pod" (dict "number" .Iteration "restartPolicy" "Never") }}
