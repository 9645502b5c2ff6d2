"""Compatibility with releases that had a C extension. The library is pure Python, and ignores ``PODIUM_PURE``."""

IN_USE = False
"""Whether this process uses a C extension: never."""
