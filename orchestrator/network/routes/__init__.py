"""Routes between the pods of different machines.

``plan`` derives them from the Node objects, ``kernel`` makes them with netlink, and ``actor`` keeps them current. A
machine on the same network is a plain gateway. To one behind a router, packets go through a VXLAN tunnel (RFC 7348).

A daemon on Docker that may not change routes uses sockets of a container instead: ``socket_server`` runs there,
``sockets`` is its client, and ``connection_redirect`` connects to pods with them.
"""
