"""The volumes of pods on a node.

In reading order:

- ``volume_manager`` (the interface), ``simulated_volume_manager``, ``host_volume_manager`` (for real containers)
- ``volumes`` (creates and locates every kind of volume), ``host_path``, ``sub_path``, ``removal``, ``metrics``
- ``sources`` (ConfigMaps, Secrets and tokens, cached), ``certificates``, ``trust_bundles``, ``payload`` (the files of a
  volume), ``atomic`` (replaces all files of a directory at once)
- ``access`` (the users and groups of a pod), ``ownership`` (the group and modes of files)
- ``memory`` and ``limits`` (``emptyDir``), ``secret`` (Secrets and tokens in memory), ``image``, ``claimed``
  (PersistentVolumes), ``mount_options``, ``local`` (the directories of the built-in provisioner's volumes)
- ``desired_state`` (the volumes that containers use), ``expansion`` (larger claims)
- ``mounts`` (CSI, NFS and disks), ``nfs``, ``mount_timeout``, ``mapped_paths`` (the setting ``hostPaths``),
  ``node_files`` (the paths of a node of ``podium kind``), ``holds`` and ``pauses`` (restores and backups)
"""
