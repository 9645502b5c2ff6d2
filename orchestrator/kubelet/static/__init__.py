"""Static pods: those that a node runs from local files, with or without an API server. Called by ``kubelet``.

In reading order: ``manifests`` (reads the files), ``pods`` (starts and ends the pods), ``mirrors`` (their copies in the
API). Imported only by nodes that have a directory of manifests, or a mirror pod.
"""
