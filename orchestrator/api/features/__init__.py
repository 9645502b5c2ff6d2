"""Kubernetes versions, feature gates and optional APIs. Pure.

An API server has one ``Features`` record, so servers with different versions and gates can share a process. Its
resources carry the enabled gates, by which ``api.rules.find_rules`` selects the rules of a kind.

In reading order:

- ``gates``: the gates of Kubernetes, their defaults in each version, and ``--feature-gates``
- ``support``: what Podium does about each gate, read from ``support.toml``
- ``apis``: the resources that each version serves, and ``--runtime-config``
- ``selection``: the record ``Features``
- ``fields``: the fields that each gate guards; ``dropping``: the removal of such fields from an object
- ``restrictions``: the validation that applies while a gate is off
- ``probe_protocol``: a default that only a gate adds
- ``gated_rules``: the rules of a kind for a set of enabled gates
- ``gaps``: the warnings for requests that rely on a part of a gate that Podium lacks
- ``gated_roles``: the default roles for a set of enabled gates
- ``declared``: the features that nodes declare, and the pods that require them
"""
