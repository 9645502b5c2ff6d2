"""Follows the releases of Kubernetes: ``make kubernetes VERSION=...`` (``docs/development/kubernetes-releases.md``).

In reading order:

- ``__main__``: the command, which changes ``orchestrator/version.py``
- ``source``: the Go modules of one release; ``go_types``: the types that they declare
- ``discovery``, ``schema``, ``gates``, ``gated_fields``, ``roles``: the generators
- ``files``: the folder of a release in ``orchestrator/api/generated``
- ``work_list``: what changed between two releases; ``ports.toml``: which module of Podium ports which upstream file
"""
