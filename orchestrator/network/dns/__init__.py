"""Cluster DNS: answers names of Services and pods (Kubernetes DNS specification 1.1.0) and forwards all others.

Containers ask it on port 53 of the cluster's DNS address. It reads Services and EndpointSlices through informers. May
import ``actors``, ``apimachinery``, ``api`` and ``client``.

In reading order: ``zone`` (the names in the cluster), ``resolver`` (pure: from query to reply), ``upstream`` (forwards
queries), ``aliases`` (follows CNAMEs), ``server`` (the actor), ``resolv`` (``resolv.conf`` files).
"""
