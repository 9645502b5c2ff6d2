"""Several clusters on one machine.

In reading order: ``arguments`` (the options by which every command selects a cluster), ``contexts`` (adds a named
cluster to the user's kubeconfig when it starts), ``listing`` (``podium list``).
``feature_options`` has the options for the Kubernetes version, feature gates and APIs of a cluster.
``alternatives`` names the other clusters when the default one does not run.
``doubt`` keeps a command from changing the default cluster while the current context leads to another.
``files`` lists what a cluster creates in its data directory.
"""
