"""The Service proxy: forwards connections to a Service's address and port to one of its ready endpoints.

One ``ServiceProxy`` actor per node or daemon owns the kernel's rules and the listeners. With nftables the
kernel forwards the traffic, and otherwise the listeners do. ``orchestrator/cluster`` starts the actor. May import
``actors``, ``apimachinery``, ``api`` and ``client``.

| module, in reading order | contents |
|---|---|
| ``candidates`` | pure: the endpoints in the EndpointSlices of a Service |
| ``topology`` | pure: which of them serve the clients of which node |
| ``source_ranges`` | pure: which clients a load balancer's addresses are open to |
| ``service_ports`` | pure: the service ports of a Service: addresses and ports to connect to, each with its endpoints |
| ``service_table`` | pure: the service ports, addresses and health checks of all Services |
| ``precedence`` | pure: which Service gets an address and port that several Services name |
| ``balancer_addresses`` | pure: which machines answer for the address of a load balancer |
| ``plan`` | pure: which service ports to open, close and update |
| ``balancer`` | chooses the endpoint for a new connection |
| ``dataplane`` | the interface that executes a plan, with a simulated implementation |
| ``userspace/``, ``listening`` | the implementation with asyncio forwarders |
| ``listen_failures`` | reports the ports that cannot be opened |
| ``dnat_rules`` | pure: the kernel's rules that forward from a Service address to an endpoint |
| ``entry_rules`` | pure: the rules that decide whether a connection belongs to a Service or to the machine |
| ``dnat_installer`` | loads these rules |
| ``forwarding``, ``node_ports`` | divides the service ports between the kernel and listeners; reserves NodePorts |
| ``addresses``, ``announcer`` | makes ClusterIPs reachable on this machine; tells the neighbours of a new address |
| ``local_addresses`` | chooses the addresses at which this machine answers |
| ``health`` | serves the health checks of load balancers |
| ``status`` | serves the health and the mode of the proxy itself |
| ``actor`` | watches Services and EndpointSlices, plans, executes |
| ``policy/`` | enforces NetworkPolicies |
| ``nftables/`` | loads rules into tables of the cluster's own |
| ``errors`` | the error for rules that the kernel rejects |

Next: ``orchestrator/network/dns``.
"""
