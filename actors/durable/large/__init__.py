"""Durable fields of the type ``LargeDict``, whose entries are decoded when they are used, and stored as they change.

Modules in reading order: ``entries`` (an encoded mapping as single entries), ``mapping`` (notes the entries that a
message uses), ``references`` (finds the values that can still change in place), ``field`` (finds and encodes the
changed entries), ``signature`` (whether a start has to check the entries), ``state`` (what a start reads and a save
writes), ``changes`` (the stored form).
"""
