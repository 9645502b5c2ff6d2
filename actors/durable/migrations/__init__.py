"""Loads a stored state into a class that may have changed since the state was written.

Modules in reading order: ``numbered`` (finds the numbered migrations), ``loading`` (what a start stores),
``conversion`` (runs the migrations), ``hidden_defaults`` and ``plain_data`` (compare and merge versions of a value).
"""
