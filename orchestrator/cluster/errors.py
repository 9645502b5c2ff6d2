"""Errors that prevent a daemon from starting."""


class ConfigError(Exception):
    """A setting is invalid. ``setting`` is its name; the message says what was expected and found."""

    def __init__(self, setting: str, message: str) -> None:
        super().__init__(f"{setting}: {message}")
        self.setting = setting


class StartError(Exception):
    """The daemon cannot start; the message is one line."""
