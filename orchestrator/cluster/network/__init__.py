"""Sets up a cluster's network on this machine, and creates the components of ``orchestrator.network``.

In reading order: ``machine`` (prepares and releases the machine's network),
``builder`` (creates the proxy, DNS and routers), ``service_range``, ``dual_stack`` and
``node_addresses`` (choose addresses), ``network_container`` and ``engine_range`` (Docker without root), ``routes`` (to
other machines), ``machine_ranges`` (the ranges that this machine uses), ``nftables_rules``, ``pod_rules`` (what is
restored for each runtime), ``degradations`` (why pods reach no Services), ``cleanup`` (after killed clusters),
``monitor`` (follows VPNs and firewalls, with ``conflicts`` and ``foreign_firewall``), ``exposure`` (of host ports),
``unassigned_addresses`` (refuses clients of missing Services), ``dns_settings`` (the setting ``dns``),
``port_mappings`` (the setting ``portMappings``), ``dns_service`` (the Service kube-dns),
``kernel_forwarding`` (what the proxy needs to have the kernel forward Services), ``node_openings`` (in ufw),
``router`` (makes the network container the router of the pods), ``machine_name`` (``host.docker.internal``),
``switch/`` (process pods without root).
"""
