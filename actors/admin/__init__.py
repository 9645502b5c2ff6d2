"""``python -m actors``: reads and repairs the actors in a store, without the classes of the application.

Modules in reading order:

- ``cli`` (the arguments), ``terminal`` (what is printed), ``errors``.
- A store: ``address`` (how the user names it), ``database`` (reads actors, and writes under their claims).
- One actor: ``contents`` (decodes its state), ``description`` (its JSON), ``json_form`` (the JSON of a stored value),
  ``editing`` (applies a changed description).
- The commands: ``reading`` (``list``, ``show`` and ``export``), ``importing`` with ``export_file``, ``erasing``,
  ``messages`` (``retry`` and ``discard``).
"""
