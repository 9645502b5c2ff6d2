"""The failure that ends a command."""


class CommandFailed(Exception):
    """Its text names the cause and the remedy."""
