"""The verbs for objects of any cluster. Each is a module with ``arguments(parser)`` and ``run(options) -> exit code``.

``cli.main`` imports the verb's module, which ``cli.commands`` names. A verb sends requests through ``cli.remote``,
prints through ``cli.show`` and keeps its decisions in pure functions. ``label_or_annotate`` and ``pairs`` are shared by
several verbs. Related verbs have a folder: ``creation/``, ``containers/``, ``nodes/``, ``rollouts/``.
"""
