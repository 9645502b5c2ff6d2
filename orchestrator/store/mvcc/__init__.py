"""The store's state in memory: keys with revisions (multi-version concurrency control), their history and watches.

The modules in reading order:

- ``machine``, ``compare``, ``leases``: the state machine, which applies the committed commands
- ``directory``, ``fields``, ``interned``: the ordered keys, the indexes of fields, and the sharing of equal parts
- ``history``, ``packed``, ``retention``: the committed changes, their compression and their removal
- ``reading``, ``recent_changes``, ``changes_since``, ``causes``: reads of keys, of changes, and of the causes of a
  change
- ``watch``, ``watcher_groups``, ``record_events``: from a committed change to the watchers' frames
- ``snapshot``: the state as chunks of bytes
"""
