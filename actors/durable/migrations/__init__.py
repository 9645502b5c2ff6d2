"""Loads a stored state into a class that may have changed since the state was written.

Modules in reading order: ``numbered`` (finds the numbered migrations), ``loading`` (what a start stores),
``conversion`` (runs the migrations), ``calls`` (chooses the defaults that one migration gets), ``hidden_defaults``,
``lookups`` (notes the defaults that a migration looks for), ``plain_data`` (compares and merges versions of a value).
"""
