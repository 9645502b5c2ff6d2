"""The patch formats of the Kubernetes API. Pure.

``merge_patch`` (RFC 7396), ``strategic_patch`` (a merge patch that merges lists by key), ``json_patch`` (RFC 6902).
Server-side apply is in ``apimachinery.managed_fields``.
"""
