"""The branches of the supervision tree. ``cluster.runtime`` starts them in order.

- ``server``: the store, the gates before the API server, and the API server; ``DaemonSetup`` is what a daemon adds
- ``nodes``: the kubelets of this process, and the actors that stand for the kubelets of other machines
- ``branches``: the branches without state: events, reports, certificates, workers, elections, network and add-ons
"""
