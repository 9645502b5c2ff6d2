"""The node agent: one actor per node that runs the node's pods and writes their status.

The kubelet communicates with other components only through the API server: it watches the pods that are bound to its
node. The package imports ``actors``, ``apimachinery`` and ``client``, never the API server, the store's actor or
another component.

In reading order:

- ``kubelet`` (the actor), ``pod_state`` (one pod in memory), ``pod_worker`` (plans and executes until a pod is as
  specified), ``kwok_kubelet`` (leaves pods to Stages of KWOK)
- ``plan``, ``termination_plan``, ``phase``, ``restart``, ``backoff`` (pure: decide what to do), ``action``,
  ``executor``
- ``status``, ``container_status``, ``conditions`` (pure: compute the pod's status), ``status_writer``
- ``probe`` (pure), ``probe_manager``, ``prober``, ``network_prober``, ``http_probe``
- ``settings``, ``node``, ``node_reporter``, ``registrations``, ``heartbeats`` (the Node and Lease objects)
- ``static/`` (pods from files), ``shutdown`` (pure: the order in which pods end with their machine)
- ``housekeeping`` (periodic work), ``pressure`` (pure), ``evictor``, ``garbage/`` (dead containers and unused images)
- ``volume_manager``, ``host_volume_manager``, ``simulated_volume_manager``, ``environment``, ``volumes/`` (files,
  variables and configuration of containers)
- ``sandbox``, ``resolver``, ``hosts`` (pure: what the containers of a pod share), ``confinement`` (security profiles),
  ``support`` (which fields runtimes serve)
- ``credentials`` (pure), ``node_credentials`` (for private images)
- ``node_requests``, ``usage``, ``images``, ``session_opener``, ``sessions``, ``dialing`` (logs, exec, attach,
  port-forward)
- ``runtime/`` (runs the containers)

The next package on the path of a request is ``controllers``, which turns a ready pod's address into an endpoint.
"""
