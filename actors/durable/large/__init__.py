"""Durable fields of the type ``LargeDict``, whose entries are stored as they change.

Modules in reading order: ``mapping`` (notes the entries that a message uses), ``references`` (finds the values that
can still change in place), ``state`` (what a save writes), ``changes`` (the stored form).
"""
