"""Encodes what msgspec alone would reject or change, for ``actors.codec``. Imports only ``errors`` and ``log``.

Modules in reading order: ``custom_types`` (registered types and the codec's hooks), ``pydantic_models``,
``annotations`` (reads them), ``declared`` (the classes that an annotation permits), ``exact`` (values with their
classes), ``supplement`` (where exact values are kept in a body), ``unions`` (of models and dataclasses), ``difference``
(compares a value with its copy), ``typed`` (the codec of one annotation), ``relocation`` (moves exact values with
their data), ``unlisted`` (shows a migration the excluded and private values of models), ``records`` (omitted and
undeclared fields), ``refusals``, ``report`` (statuses and statistics that web frameworks can return).
"""
