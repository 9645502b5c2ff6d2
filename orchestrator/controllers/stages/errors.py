"""The error for a Stage that is invalid or cannot be evaluated."""


class StageError(ValueError):
    """A Stage cannot be understood, or not be applied to an object."""
