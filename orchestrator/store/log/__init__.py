"""The durable log of one member: its entries, its hard state and its snapshot.

Called by ``store.replication``. The modules in reading order:

- ``interface``: what a log must do
- ``memory_log``, ``sqlite_log``: the two implementations
- ``schema``, ``batch``, ``connection``, ``upgrade``: the SQLite file, its rows, its connection and its older formats
- ``file_lock``, ``watermark``, ``wal``: detect a second process, and the loss of acknowledged data
- ``encryption``: a log that encrypts the entries of another log
- ``deferring_log``: a log that collects heartbeats before it appends them to another log
- ``repair``: checks and repairs the log of a stopped store
"""
