"""Keeps released names working that were replaced or are internal, and warns the programs that use them.

In reading order: ``warning`` (emits every ``DeprecationWarning``), ``members`` (of classes), ``modules`` (names in
modules, and module paths). Deprecated names are never removed. This package is not public API, and imports nothing else
of the library.
"""
