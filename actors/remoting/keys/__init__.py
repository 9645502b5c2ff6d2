"""Keyed actors that the nodes of a shared store run together; chapter 24 of the guarantees.

Modules in reading order: ``key_proxy`` (forwards to the node that holds a key), ``connector`` (dials the other nodes),
``sharing`` (what the nodes tell each other), ``handover`` (moves the keys of a node that stops), ``draining`` (when
each key moves during the drain).
``actors.durable.claims`` keeps the claims in the store.
"""
