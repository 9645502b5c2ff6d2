"""What this machine's network already uses, and the choice of address ranges that leave it working.

In reading order: ``netlink`` (reads routes, rules and addresses), ``usage`` (the networks that they stand for),
``ranges`` (chooses the ranges of Services, pods and nodes). ``pod_routes`` and ``router_state`` are what the kubelet
and the network share about the router of a cluster without root. ``address_changes`` follows the machine's addresses.
"""
