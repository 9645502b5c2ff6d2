"""What this machine's network already uses, and the choice of address ranges that leave it working.

In reading order: ``netlink`` (reads routes, rules and addresses), ``usage`` (the networks that they stand for),
``ranges`` (chooses the ranges of Services, pods and nodes). ``address_changes`` follows the machine's addresses.

The kubelet and the network share these modules about the router of a cluster without root: ``nftables_messages`` (packs
tables for a sandbox), ``pod_guard`` and ``pod_routes`` (lead a pod's packets to the router), and ``router_state``.
"""
