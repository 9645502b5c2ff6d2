"""The docker runtime, which runs containers with a Docker engine. It imports aiodocker on first use.

In reading order: ``runtime`` (the interface), ``support`` (the fields of a pod that it serves), ``specification``
(builds requests to create containers), ``parsing`` (parses the engine's replies), ``session`` (exec and attach),
``localhost`` (port-forward), ``logs``, ``log_entries``, ``images``, ``mirrors``, ``pause`` (builds the image of
sandboxes), ``tool`` (runs programs on the engine's machine), ``engine`` (the connection), ``address``, ``group_lock``,
``pod_network`` (a Docker network of the cluster's own), ``network_container`` (Service addresses without root).
"""
