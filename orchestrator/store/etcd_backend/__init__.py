"""The store's protocol on top of an existing etcd, for those who already run one or outgrow the built-in store.

The actor keeps a mirror: it watches all of etcd and applies every change to a state machine like the store's own. So
ranges by field, old revisions and watches cause no load on etcd. A read first asks etcd for its revision and waits
until the mirror has reached it, which keeps it linearizable. Writes are etcd transactions. The modules in reading
order:

- ``store``: the actor
- ``settings``: TLS, authentication and compaction
- ``mirror``: the state machine that follows etcd
- ``loading``: fills the mirror at the start
- ``moving``: copies a built-in store into etcd
- ``rollback``: detects that etcd was put back to an earlier state
- ``txn_building``, ``batches``, ``transactions``: from changes to etcd's transactions
- ``compaction``: compacts etcd, if the user may
- ``leases``: leases, which etcd manages
- ``encoding``: the encoding of keys and values in etcd
- ``encryption``: encrypts the values of Secrets
- ``client``: the client of etcd, on top of ``orchestrator.http.grpc_client``
- ``messages``, ``wire``: etcd's methods and messages, and their encoding, which continues the revisions after a move
"""
