"""The verbs for objects of any cluster. Each is a module with ``arguments(parser)`` and ``run(options) -> exit code``.

``cli.main`` imports the verb's module, which ``cli.commands`` names. A verb selects its objects through
``remote.selection``, and gives ``visiting`` an action for one object, whose result ``show.results`` prints.
Related verbs have a folder: ``creation/``, ``containers/``, ``nodes/``, ``rollouts/``.
"""
