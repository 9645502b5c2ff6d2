"""The controllers that a program runs with ``cluster.run``. Each is a client of its own, as it is when deployed.

In reading order: ``hosting`` (starts a controller with its own caches), ``transport`` (its requests meet the faults of
clients, and are logged), ``monitor`` (finds the plans that keep failing or never end).
"""
