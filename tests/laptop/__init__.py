"""Random sequences of the events in a laptop's life, for an ordinary user's cluster on Docker or Podman.

- ``plan``: draws an engine and a sequence from a seed
- ``machine``: a laptop made of namespaces, and the network to which it is connected
- ``name_server``: a name server of that network
- ``events``: performs each event
- ``checks``: the workloads, and what must hold after each event
- ``simulation``: plays one seed
"""
