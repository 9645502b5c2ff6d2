"""Frees the disk of a node. Called by ``kubelet``, ``housekeeping`` and ``eviction``.

In reading order: ``cleanup`` (of pods that have ended), ``orphans`` (pods that are gone from the API), ``pulled``
(which images are the cluster's own), ``collector`` (deletes those that are unused).
"""
