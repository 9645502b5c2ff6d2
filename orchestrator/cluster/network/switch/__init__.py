"""A network namespace for each process pod of a daemon without root.

The *switch* is a process in a network namespace of its own. It has a bridge to all pods and owns the ClusterIPs, and
the daemon gets its sockets for Services and pods there. Each pod reaches all other addresses through its own pasta.
The switch and pasta outlive the daemon, as pods do. Each daemon of a cluster has its own part of the pods' range, and
the switches of one user on one machine are linked.

In reading order: ``choice`` (whether a cluster has a switch), ``network`` (connects pods and keeps them connected),
``state`` (what is running), ``links`` (interfaces and routes), ``rules`` (a pod's nftables), ``processes`` (starts and
ends the switch and pasta), ``program`` (the switch), ``trial`` (whether this machine permits all that).
"""
