"""Controllers of PersistentVolumes: ``binder``, ``provisioner`` (directories on the node) with ``local_path`` and
``default_class``, ``attachment`` (volumes of CSI drivers), ``ephemeral`` (the claims of generic ephemeral volumes) and
``protection``. ``metrics`` counts volumes and claims.

``matching`` (pure) says which volume suits which claim, ``unbound`` (pure) indexes the free volumes and the waiting
claims, and ``placement`` (pure) says which machine holds a volume of an earlier release.
"""
