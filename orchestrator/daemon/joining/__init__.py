"""A node of a cluster whose control plane runs on another machine: ``podium join``.

``discovery`` recognizes the cluster, ``certificates`` asks it for the node's certificate, and ``membership_file`` keeps
both in the data directory. ``process`` then runs ``node``: the kubelet, the proxy and DNS, which reach the API server
over HTTPS. The daemon's ``composition`` creates these components, as it does for the nodes of its own machine.
"""
