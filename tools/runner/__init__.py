"""The runner behind ``.ci/run``, ``make test-full`` and ``make release-check``: ``python -m tools.runner --help``.

In reading order: ``table`` lists all steps, ``step`` defines steps and results, ``execution`` runs steps in parallel,
``state`` stores results so that a run can be resumed, ``report`` formats them, and ``command`` is the command line.
"""
