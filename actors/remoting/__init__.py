"""Connects systems, called nodes, so that refs work across processes and machines.

Users enter by ``System.listen`` and ``System.connect``; chapter 15 of
``docs/reference/actor-semantics.md`` lists the guarantees. Modules in reading order:

- Pure protocol code, without sockets or clock: ``wire`` (frame formats), ``handshake``, ``session`` (the protocol
  state of one connection), ``security`` (authentication), ``limits`` (all bounds).
- Connections: ``network`` (sockets), ``tls_acceptor`` (limits TLS handshakes), ``connection`` (reads and writes bytes),
  ``dialer`` (reconnects), ``remoting`` (all connections of a system), ``reloading`` (replaces TLS certificates),
  ``late_connections`` (those that a server accepts as it closes).
- Messages: ``ref`` (the address of a remote actor), ``peer`` (sends to and receives from one node), ``outbox``
  (messages waiting for credit), ``remote_ask``, ``watches``, ``chase`` (detects ask cycles over several nodes).
- ``sharing`` (what the nodes of a shared store tell each other) and ``statistics``.
"""
