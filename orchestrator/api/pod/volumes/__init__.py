"""The rules of a pod's volumes. Pure.

In reading order: ``validation`` (the entry point), ``projected``, ``files``, ``claim_templates``, ``warnings``.
"""
