"""Compares the validation of every field and every rule with a real kube-apiserver: ``make oracle-validation``.

In reading order: ``manifests`` (the valid objects in ``samples/``, and their cases), ``walk`` (changes each field),
``player`` (sends the writes), ``compare`` (records and compares), ``statements`` (what the writes reach in Go).
"""
