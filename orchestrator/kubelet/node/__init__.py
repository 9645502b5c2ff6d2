"""The node itself: its Node and Lease objects, its resource usage and its shutdown.

In reading order: ``objects`` (pure: builds the objects), ``reporter`` (writes them), ``registrations`` and
``heartbeats`` (shared by the kubelets of a process), ``usage`` with ``disk_traffic``, ``shutdown`` (pure: the order in
which pods end), ``watchdog`` (notices a silent runtime), ``configuration`` (pure: the document at ``/configz``),
``status_digest`` (notices others' changes of the status), ``skewed_clock``.
"""
