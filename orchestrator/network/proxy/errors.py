"""Errors of this package."""


class RulesError(Exception):
    """The kernel, or the program ``nft``, refused the rules. The text says why."""
