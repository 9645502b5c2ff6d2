"""The errors of this package."""


class PkiError(Exception):
    """A key or certificate is unusable. The message is one sentence that names the cause and the remedy."""
