"""The node side of dynamic resource allocation (DRA): drivers prepare the devices of ResourceClaims for pods.

Read ``references`` (pure: the claims of a pod), ``plugin`` (calls and device health), ``drivers`` (registration and
ResourceSlices), ``ledger`` (what is prepared, kept across restarts) and ``claims``. ``csi.drivers`` finds the sockets.
``cdi`` adapts the drivers' CDI specs to the directory of the node.
"""
