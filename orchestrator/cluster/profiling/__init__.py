"""The CPU profile of a running cluster, for ``podium profile``.

``route`` serves the request and asks the reporter of ``cluster.status_report``, which runs the ``sampler`` in the
daemon's process and in each worker process.
"""
