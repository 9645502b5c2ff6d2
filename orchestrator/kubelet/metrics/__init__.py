"""What a kubelet with real containers measures of its own work, for the path ``/metrics`` of its node.

In reading order: ``registry`` (keeps the samples of each kubelet), ``definitions`` (the metrics, as Kubernetes defines
them), ``operations`` (measures a runtime), ``transport`` (measures the requests to the API server).
``terminations`` counts the containers that have ended.
"""
