"""The node agent: one actor per node that runs the node's pods and writes their status.

The kubelet communicates with other components only through the API server: it watches the pods that are bound to its
node. The package imports ``actors``, ``apimachinery`` and ``client``, never the API server, the store's actor or
another component.

In reading order:

- ``kubelet`` (the actor), ``record`` (one pod in memory), ``driver`` (plans and executes until a pod is as specified),
  ``yielding`` (leaves pods to Stages of KWOK)
- ``plan``, ``end``, ``phase``, ``restart``, ``backoff`` (pure: decide what to do), ``action``, ``executor``
- ``status``, ``container_status``, ``conditions`` (pure: compute the pod's status), ``status_writer``
- ``probe`` (pure), ``probes``, ``prober``, ``network_prober``, ``http_probe``
- ``settings``, ``node``, ``node_keeper``, ``registrations``, ``heartbeats`` (the Node and Lease objects)
- ``static/`` (pods from files), ``shutdown`` (pure: the order in which pods end with their machine)
- ``upkeep`` (periodic work), ``pressure`` (pure), ``evictor``, ``garbage/`` (dead containers and unused images)
- ``materials``, ``full_materials``, ``simulated_materials``, ``environment``, ``volumes/`` (files, variables and
  configuration of containers)
- ``sandbox``, ``resolver``, ``hosts`` (pure: what the containers of a pod share), ``confinement`` (security profiles),
  ``support`` (which fields runtimes serve)
- ``credentials`` (pure), ``node_credentials`` (for private images)
- ``answers``, ``usage``, ``images``, ``opening``, ``sessions``, ``dialing`` (logs, exec, attach, port-forward)
- ``runtime/`` (runs the containers)

The next package on the path of a request is ``controllers``, which turns a ready pod's address into an endpoint.
"""
