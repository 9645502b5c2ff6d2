"""Errors of this package."""


class RulesError(Exception):
    """The kernel, or the program ``nft``, refused the rules. The text says why."""


class CannotEnforceError(RulesError):
    """This machine cannot apply the rules of policies to some pods, however long their containers would wait."""
