"""The network of pods in a Docker engine.

- ``pod_network`` (the cluster's own Docker network), ``resolv_conf`` (the name servers of containers)
- ``engine_rules`` (restores the engine's rules after a flush of the firewall)
- ``network_container`` (Service addresses without root)
- ``sandbox_routes`` and ``sandbox_program`` (the routes of pods to that container)
"""
