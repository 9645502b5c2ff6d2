"""Generated sequences of writes on one object, compared with kube-apiserver after each step.

Reading order: ``samples`` (the objects), ``client_side`` (the patch of ``kubectl apply``), ``steps`` (the next request,
given the stored object), ``session`` (one server, with aliases for the values that it chooses), ``compare`` (recording,
replay and report). Values, changes and masks come from ``tests.oracle.generated``.
"""
