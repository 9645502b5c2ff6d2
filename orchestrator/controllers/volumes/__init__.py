"""Controllers of PersistentVolumes: ``binder``, ``provisioner`` (directories on the node) with ``local_path`` and
``default_class``, ``attachment`` (volumes of CSI drivers), ``ephemeral`` (the claims of generic ephemeral volumes) and
``protection``.

``matching`` (pure) says which volume suits which claim, and ``placement`` (pure) which machine holds a volume of an
earlier release.
"""
