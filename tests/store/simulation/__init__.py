"""Simulates a group of store members in virtual time: the real code over simulated disks, clocks and a network. A seed
determines everything.

``world`` (time and the network), ``disk``, ``node`` (one member and its machine), ``clients`` and ``watchers`` (they
use the store and record what they saw), ``faults`` (injects faults), ``universe`` (the simulation of one seed),
``seed`` (the entry point). There are no actors and no event loop: the simulation itself resumes a member's
coroutine when its disk operation ends.
"""
