"""Encodes the types that msgspec does not know, for ``actors.codec``. Imports nothing else of the library.

Modules in reading order: ``custom_types`` (registered types and the codec's hooks), ``pydantic_models``.
"""
