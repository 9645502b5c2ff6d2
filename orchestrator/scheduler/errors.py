"""Errors that callers of the scheduler catch."""


class ConfigurationError(Exception):
    """An invalid scheduler configuration. ``field`` is the path of the wrong value; the message says what is wrong."""

    def __init__(self, field: str, message: str) -> None:
        super().__init__(f"{field}: {message}")
        self.field = field
