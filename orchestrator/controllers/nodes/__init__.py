"""Controllers of nodes and of the pods on failed ones.

``lifecycle`` marks silent nodes and taints them (``health``: the pure part), ``taint_eviction`` deletes pods that do
not tolerate a taint, ``pod_gc`` deletes pods that no kubelet can end, and ``pod_ranges`` assigns address ranges to
nodes. Shared and pure: ``taints``, ``fit`` (whether a pod may run on a node), ``disruption_target`` (the condition on
pods that are about to be deleted).
"""
