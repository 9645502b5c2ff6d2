"""Encodes what msgspec alone would reject or change, for ``actors.codec``. Imports only ``errors`` and ``log``.

Modules in reading order: ``annotations`` (the only reader of annotations), ``custom_types`` (registered types and the
codec's hooks), ``pydantic_models``, ``declared`` (the classes that an annotation permits), ``exact`` (values with their
classes), ``supplement`` (where exact values are kept in a body), ``records`` (omitted and undeclared fields),
``form_parts`` (pairs exact forms with plain data), ``exact_reader``, ``form_converter`` (reads exact forms whose
classes have changed), ``contents`` (compares values with such forms), ``changed_models`` (gives validated models their
excluded and private values), ``unions`` (and other types that msgspec refuses), ``doubts`` (which values could change),
``difference`` (compares a value with its copy), ``parts`` (which differences an annotation explains), ``standalone``
(exact values without an annotation), ``typed`` (the codec of one annotation), ``relocation`` (keeps exact values
through a migration), ``unlisted`` (shows a migration the excluded and private values), ``refusals``, ``report``
(statuses and statistics that web frameworks can return).
"""
