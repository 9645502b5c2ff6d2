"""A control plane whose members change while it runs, and may be on different machines.

In reading order:

- ``connector``: keeps the connections to the other members
- ``state_file``: what a member's data directory remembers about its group
- ``certificate``: renews the certificate of a member that runs only the store
- ``location``: the address of this member, which follows that of its machine
- ``documents``: the keys of the store that members update together
- ``roster``: the addresses, nodes and address ranges of all members, in the store
- ``ranges``: allocates the address ranges of a member's pods and nodes
- ``registrar``: keeps the roster, and everything that depends on the roster, current
- ``backup_monitor``: reports an overdue backup of any member
- ``node_proxies``: local actors that stand for the kubelets of other members
- ``admission``: adds a member; ``admission_route`` is its HTTP route
- ``etcd_group``: the membership on etcd; ``key_record``: the hashes of the current and retired keys in etcd
- ``encryption``: changes the key of the Secrets in etcd

The store alone decides who is a member. ``daemon`` starts the registrar and the admission.
Next: ``store.replication``.
"""
