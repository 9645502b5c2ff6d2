"""A node of a cluster whose control plane runs on another machine: ``podium join``.

``bootstrap`` joins with a token: ``discovery`` verifies the cluster, ``certificates`` requests the node's certificate,
and ``membership_file`` stores both in the data directory. ``registration`` creates the Node object. ``process`` then
runs ``node``: the kubelet, the proxy and DNS, which ``orchestrator.cluster`` creates and which reach the API server
through ``relay``. ``renewal`` renews the certificate, ``servers`` follows the API servers, and ``removal_watcher``
stops a node that was deleted. ``membership_check`` follows the incarnation, and says when the node must join again.
``errors`` has the errors of a join.

``etcd_gate`` is for control planes: a daemon that shares its etcd with others joins them without a token.
"""
