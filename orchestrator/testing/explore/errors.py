"""The error of ``podium explore``."""


class ExploreError(Exception):
    """The search cannot be made. The message says why."""
