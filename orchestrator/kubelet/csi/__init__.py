"""The node side of the Container Storage Interface: drivers register on a socket and mount volumes for pods.

Read ``root`` (the directories that drivers share with the kubelet), ``drivers`` (registration), ``driver`` (calls),
``csi_node`` (CSINode), ``volume_spec`` (pure: the requests to a driver), ``volumes`` (the mounts of pods),
``ledger`` (what pods have asked for, kept across restarts), ``actual_state`` (what drivers have done).
Drivers need the extra ``cri``, which is not imported before one registers.
``links`` shows the other volumes of pods in the shared directories.
"""
