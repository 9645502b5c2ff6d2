"""The network components: they carry traffic to Services and between pods.

In reading order: ``proxy/`` (Service addresses and NetworkPolicies), ``dns/`` (cluster DNS), ``ingress/`` and
``gateway_api/`` (traffic from outside), ``routes/`` (between machines). ``restorer`` with ``kernel_changes`` puts
back what other programs remove from the kernel. The components use the API server only through ``client``.
``orchestrator.cluster.network`` creates them.

``router/`` has the rules of a daemon without root. ``port_forwarder`` leads fixed ports of the machine to its nodes.
``classes`` creates the IngressClass and the GatewayClass of the routers. ``partial_update`` finds the objects that
make an update fail, and applies the rest. ``changes`` finds what an update must compute again.
"""
