"""The HTTPS API of kubelets, which clients reach at the port of a node or by ``nodes/proxy``.

- ``paths`` serves the requests, whichever way they come.
- ``summary``, ``build_pod_metrics`` and ``container_metrics`` (pure) make the documents for monitoring from what the
  kubelet measures, in the format of ``exposition``.
- ``port`` is the actor that listens for one node; ``access`` authenticates and authorizes its clients.

The API server's process does this for its nodes. Kubelets only answer messages
(``orchestrator.client.nodes.sessions``), so they need no HTTP server, and a cluster without ports pays nothing for
them.
"""
