"""The scheduler: decides which node runs which pod, as the default profile of kube-scheduler 1.37 does.

Owns the placement and the binding of pods that have no node. ``cluster`` starts its actor; plugins of users import
``framework``. May import ``actors``, ``orchestrator.apimachinery``, ``orchestrator.api`` and ``orchestrator.client``.

In reading order:

- ``configuration``, ``errors``: KubeSchedulerConfiguration, and the errors that callers catch
- ``requests``, ``constraints/``: the resource requests, selectors, taints and affinity terms of pods and nodes
- ``shape``, ``shapes``: everything that placement reads of a pod; identical pods share one shape
- ``node_info``, ``pod_info``: the fields of nodes and pods that matter here; updates of other fields are
  ignored
- ``snapshot``: nodes and placed pods as numpy arrays, updated with each change
- ``node_results``: results for single nodes, which are kept until the node changes
- ``volumes/``: claims, volumes and storage classes, with decisions that are not written yet
- ``devices/``: ResourceClaims and the devices that they get, imported with the first pod that needs it
- ``framework``, ``plugins/``, ``profiles/``: the public plugin interface, the built-in filters and scores, and profiles
- ``cycle``, ``score_table``, ``tie_breaking``: one scheduling cycle, and a run of identical pods that share its cost
- ``decision``: why a pod fits nowhere
- ``queue``, ``hints``: which pod is next, and which events make an unschedulable pod worth another attempt
- ``waiting/``: preemption, and the other work for pods that cannot be bound at once
- ``engine``, ``outcome``: the scheduler without I/O: objects in, bindings out
- ``actor``, ``writes``, ``binding_recovery``: watches objects, sends bindings in batches, reports unschedulable pods
- ``boundary``: keeps an exception within the object that caused it
- ``replay``, ``rejections``: evaluate the plugins again to explain why a pod got its node, or why it gets none

numpy is imported with the first pod to schedule (``engine``), not with this package.
The next folder on the path of a pod is ``orchestrator/kubelet``.
"""
