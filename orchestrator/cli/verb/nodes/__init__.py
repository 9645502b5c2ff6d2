"""The verbs that manage nodes.

In reading order: ``cordon`` (also ``uncordon``), ``drain``, ``taint``, ``node`` (adds simulated nodes).
"""
