"""What a cluster needs to know of the machine and the process that it runs in.

In reading order: ``addresses``, ``ports``, ``reservations``, ``privileges``, ``cores``, ``loop`` (the event loop),
``gc_thresholds`` (of Python's garbage collector), ``shutdown_request`` (tells a daemon that its machine shuts down),
``disk_reserve``, ``directories``.
"""
