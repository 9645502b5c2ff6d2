"""A cluster for code without an event loop. Run ``python blocking.py`` in this folder."""

from podium import Cluster

with Cluster.start(nodes=3, serve=True) as cluster:  # runs in a thread of its own; each method blocks
    cluster.apply("web.yaml")
    cluster.wait("deployment/web", "Available")
    print(cluster.kubeconfig())  # for kubectl, helm or any client library
