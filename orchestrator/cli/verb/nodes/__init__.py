"""The verbs that manage nodes.

In reading order: ``cordon``, ``uncordon``, ``drain``, ``taint``, ``node`` (adds simulated nodes).
"""
