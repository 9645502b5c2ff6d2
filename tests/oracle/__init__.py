"""Recorded responses of a real kube-apiserver, with which Podium's responses are compared.

``record`` sends every case to a real server and writes the stable parts of the responses to ``facts/`` (no prose of
descriptions); the tests send the same cases to Podium and compare. Reading order: ``manifests.yaml``, ``cases``,
``facts``, ``record``. ``versions`` records the server under other versions, gates and flags, with ``gate_cases``.
"""
