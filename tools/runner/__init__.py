"""The runner of ``make precheck``, ``.ci/run``, ``make release-check`` and ``make test-full``.

In reading order: ``table`` lists all steps, ``step`` defines them, ``execution`` runs them, ``inputs`` hashes what they
read, ``results`` stores their passes and durations, and ``command`` is the command line.
"""
