"""Frees the disk of a node. Called by ``kubelet``, ``housekeeping`` and ``eviction``.

In reading order: ``cleanup`` (of pods that have ended), ``old_containers`` (of pods that go on), ``orphans`` (pods that
are gone from the API), ``pulled`` (which images are the cluster's own), ``collector`` (deletes the unused images).
"""
