"""The errors of a trace."""


class TraceError(Exception):
    """A trace cannot be read. The message names the cause and, where they are known, the row and the column."""
