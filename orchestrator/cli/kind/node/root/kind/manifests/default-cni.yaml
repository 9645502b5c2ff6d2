# kind creates this object unless disableDefaultCNI is set, and tells the nodes nothing else about that setting.
# The volume creates Podium's CNI configuration as an empty file, which Podium then fills.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: kindnet
  namespace: kube-system
  labels: {app: kindnet, k8s-app: kindnet, tier: node, podium.dev/stands-in-for: kindnet}
  annotations:
    kubernetes.io/description: Turns on Podium's pod network on each node, and runs nothing.
spec:
  selector:
    matchLabels: {app: kindnet}
  template:
    metadata:
      labels: {app: kindnet, k8s-app: kindnet, tier: node}
    spec:
      hostNetwork: true
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      tolerations: [{operator: Exists}]
      containers:
        - name: kindnet-cni
          image: podium.dev/pause:2
          volumeMounts: [{name: configuration, mountPath: /configuration, readOnly: true}]
      volumes:
        - name: configuration
          hostPath: {path: /etc/cni/net.d/99-podium.conflist, type: FileOrCreate}
