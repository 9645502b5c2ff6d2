apiVersion: bench.example.com/v1
kind: Route
metadata:
  name: app-{{ .Iteration }}
spec:
  host: app-{{ .Iteration }}.example.com
  rules:
  {{- range until 6 }}
    - path: /{{ . }}
      service: s{{ $.Iteration }}
  {{- end }}
