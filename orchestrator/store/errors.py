"""The errors of a log. Each message says what was found, what was expected, and what to do."""


class LogError(Exception):
    """A log that cannot be opened, or that failed while open."""


class LogLocked(LogError):
    """Another process has the log open."""

    def __init__(self, path: str, pid: int | None) -> None:
        holder = f"process {pid}" if pid is not None else "another process"
        super().__init__(f"{path} is in use by {holder}: stop it first, or choose another data directory")
        self.path = path
        self.pid = pid


class ForeignLog(LogError):
    """The file at the log's path was not written by Podium."""

    def __init__(self, path: str, actual: str) -> None:
        super().__init__(f"{path} is not a Podium log ({actual}): choose another data directory, or move the file away")
        self.path = path
        self.actual = actual


class UnknownFormat(LogError):
    """A newer version wrote the log, in a format that this one does not know."""

    def __init__(self, path: str, actual: int, known: int) -> None:
        super().__init__(f"{path} has format {actual}, this version knows up to {known}: use a newer Podium")
        self.path = path
        self.actual = actual
        self.known = known


class UnknownCommand(LogError):
    """A newer member logged a command that this version cannot apply. Skipping it would lead to a different state."""

    def __init__(self, index: int, reason: str) -> None:
        super().__init__(
            f"entry {index} holds a command that this version does not know ({reason}): use a newer Podium"
        )
        self.index = index


class LogCorrupt(LogError):
    """Acknowledged data is damaged. Continuing would lose it silently."""

    def __init__(self, path: str, where: str, expected: str, actual: str) -> None:
        super().__init__(
            f"{path} is damaged at {where}: expected {expected}, found {actual}. `podium store check` shows what is "
            "sound, `podium store repair` keeps it and drops the rest; or restore a snapshot, or replace this member"
        )
        self.path = path
        self.where = where
        self.expected = expected
        self.actual = actual


class LogRolledBack(LogError):
    """The leader knows that this member has acknowledged entries which its log no longer has."""

    def __init__(self, member: int, expected: int, actual: int) -> None:
        super().__init__(
            f"the log of member {member} ends at entry {actual}, but the member has acknowledged entry {expected}, so "
            "the log is an older copy: move the directory `store` away, and join the control plane again"
        )


class LogFailed(LogError):
    """The disk refused a write. Nothing that waited for it was acknowledged."""

    def __init__(self, path: str, operation: str, reason: str) -> None:
        super().__init__(f"{path}: {operation} failed: {reason}. Nothing that waited for it was acknowledged")
        self.path = path
        self.operation = operation
        self.reason = reason


class LogFull(LogFailed):
    """A write did not fit on the disk. The log stays usable, and its next append replaces what was written."""
