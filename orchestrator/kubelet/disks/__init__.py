"""Local PersistentVolumes on block devices. ``volumes`` mounts them for pods, and ``file_systems`` runs the tools."""
