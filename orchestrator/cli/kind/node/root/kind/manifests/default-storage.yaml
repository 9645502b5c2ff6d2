# Podium has a provisioner and the StorageClass "standard" already, but kind must find something to apply.
apiVersion: v1
kind: Namespace
metadata:
  name: local-path-storage
