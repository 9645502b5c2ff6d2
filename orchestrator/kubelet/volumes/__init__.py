"""The volumes of pods on a node.

In reading order: ``sources`` (ConfigMaps, Secrets and tokens, cached), ``readers`` (the users and groups of a pod),
``payload`` (the files of a volume), ``ownership`` (their group and modes), ``atomic`` (replaces all files of a
directory at once), ``claimed`` (PersistentVolumes), ``volumes`` (creates and locates every kind of volume),
``resolve_sub_path``.
"""
