"""The network container as the router of the pods, for a daemon that may not change the machine's network.

The router loads the same tables of Services and NetworkPolicies that a daemon with root loads on its machine.

| module, in reading order | contents |
|---|---|
| ``program`` | runs in the container: loads rules, and begins to forward once it has the policies |
| ``client`` | the daemon's requests to that program |
| ``table`` | a table that is loaded again into each new router |
| ``services``, ``flows`` | divides the service ports between the router and listeners; ends stale UDP flows |
| ``policies`` | adapts the rules of policies to a router that is not the pods' machine |
| ``broadcasts`` | repeats the pods' broadcasts and multicasts while no policy exists |
| ``entrance`` | the sockets at which the pods of a rootless engine reach Ingresses |
| ``machine_relay`` | leads the pods of a rootless engine to the machine while that is offline |
| ``checks`` | finds out whether the machine has all that the router needs |

``machine_network.pod_routes`` and ``pod_guard`` lead the packets of pods here, and ``cluster.network.router`` decides
when the router is used.
"""
