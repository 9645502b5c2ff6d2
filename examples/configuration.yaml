# A ConfigMap and a Secret as environment variables, and as files that are updated when they change.
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {colour: blue}
---
apiVersion: v1
kind: Secret
metadata: {name: credentials}
stringData: {password: correct-horse}
---
apiVersion: v1
kind: Pod
metadata:
  name: reader
  labels: {app: reader}
  annotations: {podium.dev/uses-podium-root: "true"}  # for process pods on machines that cannot mount volumes
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: main
      image: podium/sh
      command: [sh, -c, "echo colour $COLOUR; cat ${PODIUM_ROOT:-}/settings/colour; echo; while true; do sleep 0.2; done"]
      env:
        - {name: COLOUR, valueFrom: {configMapKeyRef: {name: settings, key: colour}}}
        - {name: PASSWORD, valueFrom: {secretKeyRef: {name: credentials, key: password}}}
      volumeMounts:
        - {name: settings, mountPath: /settings}
        - {name: credentials, mountPath: /credentials, readOnly: true}
  volumes:
    - {name: settings, configMap: {name: settings}}
    - {name: credentials, secret: {secretName: credentials}}
