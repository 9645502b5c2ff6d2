"""Dynamic resource allocation: finds devices for the ResourceClaims of pods, and writes the allocations.

Imported with the first pod that has a claim or requests an extended resource. In reading order:

- ``inventory``: ResourceSlices, DeviceClasses and DeviceTaintRules as the devices that each node can reach
- ``claims``, ``extended``: what a claim asks for; the claim that stands for the extended resources of a pod
- ``usage``, ``capacity``: which devices are taken, and how much of a shared device
- ``allocator``, ``results``: the search on one node; its result as ``status.allocation``
- ``state``: all of this for the plugin ``plugins/dynamic_resources.py``, with allocations that are not written yet
- ``bindings``: pods that have a node and wait for their claims
- ``writer``, ``feed``: the I/O: requests to the API, and the caches that the engine reads

Source of the rules: KEP-4381 and its successors, as in ``k8s.io/dynamic-resource-allocation/structured``.
"""
