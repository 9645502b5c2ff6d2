"""Errors that keep a machine from joining a cluster."""


class JoinError(Exception):
    """The message is one line that says what to do."""


class ServerUnreachable(JoinError):
    """The server is gone or cannot be reached. Another one of its cluster may answer."""
