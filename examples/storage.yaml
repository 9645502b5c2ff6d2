# A StatefulSet whose two pods have persistent storage: the class "standard" creates a directory for each claim.
apiVersion: v1
kind: Service
metadata: {name: ledger}
spec:
  clusterIP: None
  selector: {app: ledger}
  ports: [{name: none, port: 80}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ledger}
spec:
  serviceName: ledger
  replicas: 2
  selector: {matchLabels: {app: ledger}}
  template:
    metadata:
      labels: {app: ledger}
      annotations: {podium.dev/uses-podium-root: "true"}  # for process pods on machines that cannot mount volumes
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: podium/sh
          command: [sh, -c, "echo $HOSTNAME >> ${PODIUM_ROOT:-}/data/names; while true; do sleep 0.2; done"]
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
