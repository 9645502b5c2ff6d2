"""The Common Expression Language (CEL) as Kubernetes has it: libraries, types, costs and messages. Pure.

Called by ``api.custom`` for the rules of custom resources, and by ``api.admission`` for webhooks and policies.
They import it with the first expression. An expression passes these modules:

1. ``tokens``, ``parser``, ``macros``: the text becomes a syntax ``tree``.
2. ``checker``, ``unification``, ``literals``: find its ``types``, or its ``diagnostics``.
3. ``estimates``, ``estimated_calls``, ``ranges``: the most that it can cost, for values of a schema.
4. ``compiler``, ``calls``, ``comprehensions``, ``code``: make Python functions of it, which count its cost by
   ``runtime_costs``.
5. ``program``: all of this, and the evaluation.

``library/`` has the functions, ``values`` the types that Python lacks, ``schemas`` and ``names`` what custom resources
look like in expressions, ``json_values`` converts results to JSON. ``dynamic`` compiles the expressions of
configuration files, and ``errors`` has the exceptions.
"""
