"""Raft consensus as a pure state machine: it takes inputs and returns what to persist, send and apply.

It has no clock, disk, network or randomness and imports nothing else of Podium. ``store.replication`` calls it and
performs the input and output. The modules in reading order:

- ``entry``: log entries and the other durable state
- ``config``: the membership of a group and its encoding in the log
- ``messages``: what members send each other
- ``raftlog``: the log in memory, with its saved, committed and applied indices
- ``progress``, ``quorum``, ``leader_state``: what a leader knows of the other members
- ``core``: the roles and every transition between them
- ``settings``, ``ready``: what the core is given, and what it returns
"""
