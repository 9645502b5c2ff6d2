"""Controllers of nodes and of the pods on failed ones.

``lifecycle`` marks silent nodes and taints them (``health`` and ``zones``: the pure parts), ``taint_eviction`` deletes
pods that do not tolerate a taint, ``pod_gc`` deletes pods that no kubelet can end, ``stale_disruption`` withdraws the
announcement of a deletion that did not happen, and ``pod_ranges`` assigns address ranges to nodes. Shared and pure:
``taints``, ``fit`` (whether a pod may run on a node), ``disruption_target`` (the condition on pods that are about to be
deleted).
"""
