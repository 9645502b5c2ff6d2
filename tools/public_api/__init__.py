"""Lists the public API, one entry a line, and compares it with the released API in ``tests/policy/public_api.txt``.

``python -m tools.public_api`` reports incompatible changes; with ``--add`` it adds the new entries to the list. It
describes the source tree from which ``orchestrator`` is imported.

An entry is a kind and a subject, such as ``member actors.System.spawn``. An argument, a flag or a field of a message
follows its owner, with its position if callers may rely on it, and with ``required`` if it has no default:
``argument actors.System.spawn what at 0 required``. A member that warns also has an entry ``deprecated``.
An argument or a flag whose default value is a literal also has an entry ``default``.

``listing`` collects and compares the entries. ``python_names``, ``messages``, ``commands``, ``settings`` and ``routes``
each describe one part of the API. They use only public import paths, so they also work with an older source tree.
``members`` decides which members of a class are public, for the reference pages too.
"""
