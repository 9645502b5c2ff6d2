"""Evicts pods when the node runs out of a resource, or when a pod exceeds its storage limit.

In reading order: ``pressure`` (pure: thresholds and the order of eviction), ``disk_limits`` (limits of ephemeral
storage), ``evictor`` (collects garbage, then evicts), ``injected`` (the eviction that a test asks for).
"""
