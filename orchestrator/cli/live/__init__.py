"""``podium top`` without arguments: pods, nodes and actors on the terminal, kept current.

``snapshot`` asks the server for one snapshot of the cluster, and ``app`` shows one after the other.
"""
