"""Reads ``/proc/PID/stat``."""

STATE, USER_TICKS, SYSTEM_TICKS, START_TICKS = 0, 11, 12, 19
"""Positions in the result of ``read_status_fields``."""


def read_status_fields(process: int | str) -> list[bytes]:
    """The fields after the program's name. Empty if the process has ended, or if the system has no /proc.

    ``process`` is a directory below /proc, such as 1, "self" or "1/task/2".
    """
    try:
        with open(f"/proc/{process}/stat", "rb", buffering=0) as file:
            return file.read().rpartition(b")")[2].split()  # The name can contain spaces and parentheses.
    except OSError:
        return []
