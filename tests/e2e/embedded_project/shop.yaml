apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: db, labels: {app: db}}
spec:
  securityContext: {runAsUser: 1000, fsGroup: 1001}
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
  containers:
    - name: db
      image: postgres:embedded
      env: [{name: PGDATA, value: /data/db}, {name: PGDATABASE, value: postgres}]
      command: [sh, -c, "initdb --no-sync && echo host all all all trust > $PGDATA/pg_hba.conf && exec postgres -h 0.0.0.0 -k /tmp"]
      volumeMounts: [{name: data, mountPath: /data}]
      readinessProbe: {exec: {command: [pg_isready, -h, localhost]}, periodSeconds: 1, timeoutSeconds: 30}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {selector: {app: db}, ports: [{port: 5432}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: web}
data:
  orders: |
    #!/bin/sh
    rows=$(psql -h db -U app -At -c 'table orders' postgres) || printf 'Status: 503\r\n'
    printf 'Content-Type: text/plain\r\n\r\n%s' "$rows"
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      volumes: [{name: code, configMap: {name: web, defaultMode: 493}}]
      containers:
        - name: web
          image: postgres:embedded
          command: [httpd, -f, -p, "8080", -h, /www]
          volumeMounts: [{name: code, mountPath: /www/cgi-bin}]
          readinessProbe: {httpGet: {port: 8080, path: /cgi-bin/orders}, periodSeconds: 1, timeoutSeconds: 30}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
