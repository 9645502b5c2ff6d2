"""Controllers of dynamic resource allocation: ``claims`` (the ResourceClaims of pods, from their creation to their
deallocation) and ``taint_eviction`` (pods whose devices have NoExecute taints).

The scheduler allocates the devices: ``orchestrator/scheduler/devices``.
"""
