"""One member of the store's group: connects the Raft core to the log, the state machine and the other members.

Called by the store's actor; a single store is a group of one member. The modules in reading order:

- ``member``, ``pending_reads``: proposals and reads that wait for the leader
- ``replica``: the group commit, and the member's copy of the state
- ``revision_prediction``, ``deadlines``: the revisions of pending changes, and the expiry of leases
- ``group``, ``wire``: the settings of a group, its transport and its messages
- ``commit_notifications``, ``snapshot_transfer``: how other members learn of commits and catch up
- ``membership``, ``reconfiguring``: changes of the members and of the leader
"""
