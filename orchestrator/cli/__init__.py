"""The ``podium`` command. It manages the cluster on this machine (up, status ...) and works with any cluster (get ...).

To add a verb ``podium NAME`` for the objects of any cluster:

1. Write ``verb/NAME.py`` with ``arguments(parser)`` and ``run(options) -> exit code``; ``verb/scale.py`` is an example.
2. Add a line to ``VERBS`` in ``commands.py``.
3. Test it in ``tests/cli/verb/test_NAME.py``.

A command for the cluster on this machine is a module in this folder and a line in ``COMMANDS``.

In reading order:

- ``main`` (runs one command), ``commands`` (lists the commands), ``parsing``, ``errors``, ``hints`` and
  ``kubectl_advice`` (suggested commands)
- ``up`` with ``background``, ``last_start``, ``start_protection``, ``existing_paths``, ``members/`` and ``demo``;
  ``status`` with ``status_view`` and ``stopped_status``; ``down``, ``reset``, ``service/``, ``clusters/`` (names,
  ``podium list``), ``doctor/``, ``container/`` (a daemon in a container)
- ``token`` with ``joining_roles``, ``join`` with ``join_options``, ``joined_status`` (nodes on other machines)
- ``kubeconfig``, ``ui``, ``version``, ``controller``, ``test``, ``fork``, ``simulate/``, ``bench/``, ``image/``,
  ``completion/``, ``profile/``, ``backup/``, ``certificate/``, ``store/``, ``kind/`` (the commands of kind)
- ``verb/``, ``remote/`` (requests to a cluster), ``show/``, ``describe/`` and ``live/`` (output)

This package may import every other one, but heavy packages only inside functions: ``podium --help`` and ``podium get``
must start fast. Next: ``orchestrator.daemon``.
"""
