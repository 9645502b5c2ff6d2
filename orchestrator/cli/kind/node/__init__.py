"""The node image, with which the real kind runs Podium.

In reading order:

- ``image`` (``podium node-image``) builds ``node.Dockerfile``. ``requirements.lock`` adds the extra ``cri``.
  ``programs.sh`` and ``preloaded_images`` run during the build.
- ``root/`` has the files of a node: the entry point, the services of runit, and the programs and manifests that kind
  expects.
- ``bootstrap`` is the node's program ``kubeadm``, and ``settings`` translates the file that kind writes for it.
  ``objects`` has CoreDNS and kubeadm's ConfigMaps.
"""
