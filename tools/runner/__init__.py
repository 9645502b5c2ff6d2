"""The runner of ``make precheck``, ``.ci/run``, ``make release-check`` and ``make test-full``.

In reading order: ``table`` lists all steps, ``step`` defines them, ``execution`` runs them, ``history`` asks Git about
commits, ``results`` stores their results and durations, and ``command`` is the command line.
"""
