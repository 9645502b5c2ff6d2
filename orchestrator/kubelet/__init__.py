"""The node agent: one actor per node that runs the node's pods and writes their status.

The kubelet communicates with other components only through the API server: it watches the pods that are bound to its
node. The package imports ``client`` and the layers below it, never the API server, the store's actor or another
component.

In reading order:

- ``kubelet`` (the actor), ``dispatcher`` (inline work or tasks), ``messages``, ``settings``,
  ``kwok_kubelet`` (leaves pods to Stages of KWOK)
- ``pod_manager`` (connects the parts that work on pods) with ``node_parts``, ``pod_intake`` (reads and admits pods)
- ``admission``, ``node_fit``, ``support`` (whether the node can run a pod), ``refusals/``, ``behaviour_checks``
- ``pods/`` (observe, plan, execute), ``status/`` (the status of pods), ``probes/``, ``static/`` (pods from files)
- ``runtime/`` (runs the containers), ``container_config/``, ``images/``, ``volumes/``, ``csi/``, ``devices/``,
  ``dra/``, ``disks/``, ``logs/`` (for log collectors)
- ``node/`` (the Node and Lease objects), ``housekeeping`` (periodic work), ``eviction/``, ``garbage/``,
  ``metrics/``
- ``node_requests`` (from the API server), ``streaming/`` (logs, exec, attach, port-forward), ``remote/`` (kubelets of
  other machines)
- ``state_file``, ``mountinfo`` (files of the node), ``grpc_calls``

The next package on the path of a request is ``controllers``, which turns a ready pod's address into an endpoint.
"""
