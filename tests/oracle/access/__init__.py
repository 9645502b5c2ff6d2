"""Compares who may do what on Podium and on a real kube-apiserver: resource × operation × form of the path × caller.

Reading order: ``samples``, ``callers``, ``matrix``, ``connection``, ``state``, ``player``, ``compare``.
``recording.json.xz`` has the outcomes of the real server.
"""
