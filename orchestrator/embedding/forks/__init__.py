"""Copies of other clusters, for experiments such as ``podium fork``.

In reading order: ``recorded`` (restores a dump or replays an audit log), ``forking`` (keeps pods on their nodes, and
compares the cluster before and after), ``devices`` (keeps the allocations of ResourceClaims).
"""
