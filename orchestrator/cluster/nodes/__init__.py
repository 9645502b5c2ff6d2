"""Creates and stops the nodes of a cluster.

In reading order:

- ``engine_advice``, ``podman_choice``, ``engines`` (chooses the runtime)
- ``factory`` and ``runtimes`` (a kubelet with its runtime) with ``node_settings``, ``pod_isolation``,
  and ``kubelet_ports``
- ``fleet`` (a kubelet for each Node object of a simulated cluster), ``kwok_stages``, ``placed`` (in a worker process)
- ``joined_nodes``, ``remote_nodes``, ``join_record`` (nodes of other machines)
- ``system_pods`` (the stand-ins in kube-system), with their ``metrics_ports`` at the ``metrics_addresses``
- ``stopping`` (when the cluster stops), ``shutdown`` (when the machine shuts down), ``orphans`` (pods without a daemon)
"""
