"""The errors of this package."""

from __future__ import annotations


class PkiError(Exception):
    """A key or certificate is unusable. The message is one sentence that names the cause and the remedy."""
