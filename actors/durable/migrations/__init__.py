"""Loads a stored state into a class that may have changed since the state was written.

Modules in reading order: ``numbered`` (finds the migrations), ``loading`` (what a start stores), ``conversion`` (runs
the migrations), ``hidden_defaults`` (what one migration gets), ``plain_data`` (compares and merges versions of a
value), ``kept_original`` (reads a state that is stored in two forms).
"""
