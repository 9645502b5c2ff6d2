"""Keyed actors that the nodes of a shared store run together; chapter 24 of the guarantees.

Modules in reading order: ``extension`` (attaches all this to a system), ``claims`` (the keys that a node holds),
``addresses`` (where the other nodes listen), ``key_proxy`` (forwards to the node that holds a key), ``connector``
(dials the other nodes), ``handover`` (moves the keys of a node that stops), ``draining`` (when each key moves),
``adoption`` (the imported states of actors without a key), ``own_states`` (their restart under a new lease).
"""
