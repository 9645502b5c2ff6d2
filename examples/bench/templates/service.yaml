apiVersion: v1
kind: Service
metadata:
  name: app-{{ .Iteration }}
spec:
  selector:
    app: app-{{ .Iteration }}
  ports: [{port: 80, targetPort: http}]
