"""The verbs that build objects from their arguments.

In reading order: ``create_objects`` (creates objects and prints the result), ``create`` with its subcommands in
``create_workloads``, ``create_config``, ``create_access``, ``create_token`` and ``job_from_cron_job``, ``run`` with
``foreground``, ``expose``, ``autoscale``.
"""
