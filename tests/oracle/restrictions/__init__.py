"""What a caller may put into a request whose path is authorized.

The tests run on Podium. If the variables KUBE_APISERVER and ETCD name binaries, they run on Kubernetes instead.
"""
