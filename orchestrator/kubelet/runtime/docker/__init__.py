"""The docker runtime, which runs containers with a Docker engine. It imports aiodocker on first use.

In reading order:

- ``runtime`` (the interface), ``support`` (the fields of a pod that it serves)
- ``specification`` (builds requests to create containers) with ``resources``, ``privileges``, ``limits`` and
  ``podman_defaults``
- ``parsing`` (parses the engine's responses), ``inspect_cache``, ``watcher`` (events), ``containerd_check``
- ``session`` (exec and attach), ``localhost`` (port-forward), ``logs/``
- ``images``, ``mirrors``, ``podman_names``, ``image_users``, ``unpacking`` (image volumes), ``pause`` (builds the image
  of sandboxes)
- ``engine`` (the connection) with ``address``, ``client``, ``creation``, ``limiter`` and ``group_lock``
- ``tool`` (runs programs on the engine's machine)
- ``podman`` (runs Podman's API service), ``network/``, and ``cleanup`` (after a killed daemon)
"""
