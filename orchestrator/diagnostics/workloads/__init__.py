"""Explains workloads by the plans of their controllers, which are evaluated again on the current objects.

In reading order:

- ``pods``: the pods of a workload, and how a plan's reason continues with the pod that it waits for
- ``replicas``: ReplicaSets, Deployments, StatefulSets and DaemonSets
- ``job``, ``cronjob``, ``autoscaler``, ``budget``
"""
