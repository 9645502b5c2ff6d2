"""Compares how Podium and a real kube-apiserver treat the answers of webhooks and the tokens of issuers.

Reading order: ``variants``, ``services``, ``webhooks``, ``tokens``, ``compare``.
``recording.json.xz`` has the outcomes of the real server, and ``known.txt`` the intended differences.
"""
