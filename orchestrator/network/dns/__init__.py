"""Cluster DNS: answers names of Services and pods (Kubernetes DNS specification 1.1.0) and forwards all others.

Containers ask it on port 53 of the cluster's DNS address. It reads Services, EndpointSlices and Namespaces through
informers. May import ``actors``, ``apimachinery``, ``api`` and ``client``.

In reading order: ``zone`` (the Services and endpoints), ``names`` (pure: what a name leads to), ``messages`` (pure:
parses and encodes), ``resolver`` (pure: from question to reply), ``zone_feed`` (keeps the zone up to date),
``upstream`` (forwards queries), ``aliases`` (follows CNAMEs), ``server`` (the actor),
``entry_names`` (the machine's names for Ingresses and load balancers), ``hosts_file``,
``resolv`` (``resolv.conf`` files).
"""
