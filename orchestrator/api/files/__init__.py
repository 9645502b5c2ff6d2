"""Parses the files that users write, and explains what is wrong with a file by its line and cause. Pure.

The API server must report errors in Go's words (``api.codec``). This package serves the command line, the daemon and
embedding programs, which report errors to people.

In reading order: ``syntax`` (encodings, and errors of YAML), ``manifests`` (the objects in a file), ``positions``
(the line of a field), ``refusals`` (why the API server has refused a manifest).
"""
