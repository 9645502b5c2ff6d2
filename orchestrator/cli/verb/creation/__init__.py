"""The verbs that build objects from their arguments.

In reading order: ``create_objects`` (creates objects and prints the result), ``create`` with its subcommands in
``create_workloads``, ``create_config`` and ``create_access``, ``run`` with ``foreground``, ``expose``, ``autoscale``.
"""
