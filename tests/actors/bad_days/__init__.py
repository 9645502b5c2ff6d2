"""Seeded bad days of real databases, with three systems under load.

``day`` plays a sequence of events and checks the systems, each of which is a process of ``service``. ``postgres`` and
``etcd`` are the simulations, with their servers and events. ``relay`` stands for the network.
"""
