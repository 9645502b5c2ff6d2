"""The cluster's database: a multi-version key-value store on a replicated log, served by one actor.

It owns the keys, their revisions and the watches, and knows no Kubernetes kinds. The API server calls it. It imports
``actors``, ``orchestrator.apimachinery`` and ``orchestrator.http``. The modules and packages in reading order:

- ``protocol``, ``store``: the messages, and the actor that handles them
- ``local_access``: reads by components of the same process, without a message
- ``watch_stamps``: tells watchers in other processes whether they are behind, without a message
- ``proposals``, ``commands``: from a request to a command in the log
- ``disk``: which changes a crash may lose, and which a full disk accepts
- ``free_space``, ``stall``: measure the disk, and wait for room when a write of the log does not fit
- ``replication/``, ``raft/``: the members of a group, and the consensus core by which they agree on the log
- ``log/``, ``errors``: the log on disk, and its errors
- ``mvcc/``: the state machine, with its history and its watches
- ``replies``, ``reply_cache``: from a result to a reply, and the cached replies for retries
- ``snapshot_file``, ``backup``: snapshots as files, and the backup and restore of a stopped store
- ``recovery``: turns the log of a surviving member into a group of one
- ``archive/``: the long-term history of changes, recorded in separate files
- ``etcd_api/``: etcd's JSON API in front of the store
- ``etcd_backend/``: the same actor protocol on top of an existing etcd
"""
