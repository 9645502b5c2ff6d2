"""Puts a cluster together: creates every component and decides in which process it runs.

In reading order:

- ``config``, ``kubelet_settings``, ``etcd_settings``, ``ingress_settings``, ``backup_policy`` (the settings),
  ``errors``
- ``runtime`` (the composition root: the whole supervision tree) with ``tree/`` (its branches)
- ``components`` (creates the components of one process)
  with ``identities``, ``mailboxes``, ``disk_policy``, ``specs`` (restart policy) and ``kind_monitor`` (empty kinds)
- ``nodes/`` (kubelets and container runtimes), ``network/`` (addresses, proxy and DNS), ``addons`` (components that
  need custom kinds), ``host/`` (this machine and process)
- ``keys`` (certificates), ``renewal`` (renews and distributes them),
  ``early_listener`` (the port and keys of a cluster that starts later)
- ``placement`` (assigns components to worker processes), ``worker_choice`` (the placement that suits a cluster)
- ``membership`` (joins processes to one control
  plane), ``members/`` (members that come, go and move), ``incarnation/`` (state that has gone back)
- ``status_report`` (for ``podium status``) with ``degradation`` and ``crash_record``, ``metrics`` (for ``kubectl top``)
- ``profiling/`` (for ``podium profile``)
- ``cleanup``, ``owner_labels`` (find and remove what a killed daemon left behind)

Called by ``daemon``, ``embedding`` and ``bench``; may import every component.
"""
