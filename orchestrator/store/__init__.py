"""The cluster's database: a multi-version key-value store on a replicated log, served by one actor.

It owns the keys, their revisions and the watches, and knows no Kubernetes kinds. The API server calls it. It imports
``actors``, ``orchestrator.store.raft`` and ``orchestrator.apimachinery``. The modules in reading order:

- ``protocol``, ``store``: the messages, and the actor that answers them
- ``proposals``, ``commands``, ``interned``, ``revision_prediction``: from a request to a command in the log
- ``member``, ``pending_reads``, ``requests``, ``replies``: pending proposals, reads and retries of one member
- ``replica``: the group commit and the member's copy of the state
- ``machine``, ``directory``, ``history``, ``packed``, ``fields``, ``leases``, ``compare``: the state machine
- ``reading``, ``causes``, ``since``, ``recent``, ``retention``, ``deadlines``: reads, limits of the history, leases
- ``watch``, ``watcher_groups``, ``views``: from a committed change to the watchers' frames
- ``group``, ``wire``, ``commit_notifications``, ``snapshot_transfer``, ``membership``, ``reconfiguring``: several
  members
- ``log``, ``sqlite_log``, ``memory_log``, ``encryption``: the interface of the log, its two forms, and encryption
- ``batch``, ``connection``, ``schema``, ``upgrade``, ``wal``, ``watermark``, ``file_lock``, ``errors``: the log's file
- ``snapshot``, ``snapshot_file``, ``backup``, ``repair``: snapshots, and work on a stopped store
- ``archive``: the long-term history of changes, recorded in separate files
- ``gateway``, ``etcd``: etcd's JSON API in front of the store, and the same actor protocol over an etcd
"""
