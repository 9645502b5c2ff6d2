"""Frees the disk of a node. Called by ``housekeeping`` and ``eviction``.

In reading order: ``cleanup`` (of pods that have ended), ``pulled`` (which images are the cluster's own), ``collector``
(deletes those that are unused).
"""
