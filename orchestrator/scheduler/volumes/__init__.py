"""The scheduler's state of claims and volumes, which the plugins ``plugins/volume_*.py`` read.

| in reading order | |
|---|---|
| ``info`` | the fields of claims, volumes, storage classes and CSI nodes that placement reads |
| ``disks`` | disks in a pod's spec that pods on one node cannot share |
| ``node_storage`` | the free volumes and the reported capacities that each node can reach |
| ``state`` | all claims and volumes, with the decisions that the watch has not confirmed yet |
| ``bindings`` | pods that have a node and wait for their volumes |
"""
