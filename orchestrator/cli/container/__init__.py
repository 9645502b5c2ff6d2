"""Runs the daemon in a container when the Docker engine is on another machine or in a virtual machine.

The container has its own engine for the pods, and one volume with all data. The data directory on this machine has only
the kubeconfigs, the options of the last start, and a record that names the container.

In reading order:

- ``detection`` (whether a new cluster needs a container), ``record``, ``engine`` (the ``docker`` command)
- ``start`` (``podium up``) with ``image``, ``settings`` and ``ports``; ``daemon`` (the container and its volume)
- ``commands`` (``down``, ``reset``, ``status``, ``list`` and ``logs``)
- ``daemon.Dockerfile`` and ``entrypoint.sh`` define the image; the node image shares ``Dockerfile`` and ``nesting.sh``
"""
