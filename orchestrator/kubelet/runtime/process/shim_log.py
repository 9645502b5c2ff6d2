"""Writes the log file of one container, within its shim. May import only the modules that ``shim`` may import."""

import os
import time

MAX_LINE = 16384
"""Longer lines are split into partial ones, as CRI runtimes do."""


def format_timestamp(now: int) -> str:
    """Format Unix nanoseconds by RFC 3339."""
    seconds, nanos = divmod(now, 1_000_000_000)
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(seconds)) + f".{nanos:09d}Z"


def list_rotated_logs(path: str) -> list[str]:
    """The older files of the log ``path``, newest first. Their suffixes are ``.1``, ``.2`` and so on."""
    folder, prefix = os.path.split(f"{path}.")
    try:
        suffixes = [name.removeprefix(prefix) for name in os.listdir(folder) if name.startswith(prefix)]
    except FileNotFoundError:
        return []
    return [f"{path}.{suffix}" for suffix in sorted(filter(str.isdecimal, suffixes), key=int)]


def rotate_log(path: str, max_files: int) -> None:
    """Move the file ``path`` aside, and delete the oldest files so that a new file makes at most ``max_files``."""
    for older in reversed(list_rotated_logs(path)):
        number = int(older.rpartition(".")[2]) + 1
        if number < max_files:
            os.rename(older, f"{path}.{number}")
        else:
            os.unlink(older)
    os.rename(path, f"{path}.1")


class LogWriter:
    """Appends output line by line and rotates the file."""

    def __init__(self, path: str, max_bytes: int, max_files: int) -> None:
        self.path, self.max_bytes, self.max_files = path, max_bytes, max_files
        self.file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o640)
        self.size = os.fstat(self.file).st_size
        self.partial = {1: b"", 2: b""}
        self.lost_lines, self.loss_reason = 0, ""

    def write(self, stream: int, data: bytes) -> None:
        data = self.partial[stream] + data
        lines = data.split(b"\n")
        self.partial[stream] = lines.pop()
        text = b"".join(self.format_entries(stream, b"F", line) for line in lines)
        while len(self.partial[stream]) >= MAX_LINE:
            text += self.format_entries(stream, b"P", self.partial[stream][:MAX_LINE])
            self.partial[stream] = self.partial[stream][MAX_LINE:]
        self.append(text)

    def close_stream(self, stream: int) -> None:
        if self.partial[stream]:
            self.append(self.format_entries(stream, b"P", self.partial[stream]))
            self.partial[stream] = b""

    def format_entries(self, stream: int, tag: bytes, text: bytes) -> bytes:
        name = b"stdout" if stream == 1 else b"stderr"
        now = format_timestamp(time.time_ns()).encode()
        chunks = [text[offset : offset + MAX_LINE] for offset in range(0, len(text), MAX_LINE)] or [b""]
        tags = [b"P"] * (len(chunks) - 1) + [tag]
        return b"".join(
            b"%s %s %s %s\n" % (now, name, chunk_tag, chunk) for chunk_tag, chunk in zip(tags, chunks, strict=False)
        )

    def append(self, text: bytes) -> None:
        """Write entries. Those that the disk does not take are counted, and the log says so as soon as it can."""
        if self.lost_lines and text:
            note = f"podium: this log lacks {self.lost_lines} lines: {self.loss_reason}"
            if self.write_entries(self.format_entries(2, b"F", note.encode())):
                self.lost_lines += text.count(b"\n")
                return
            self.lost_lines = 0
        self.lost_lines += self.write_entries(text).count(b"\n")

    def write_entries(self, text: bytes) -> bytes:
        """Returns the entries that could not be written. A file exceeds its size only if a single entry does."""
        try:
            while text:
                end = text.rfind(b"\n", 0, max(self.max_bytes - self.size, 0)) + 1
                if end or not self.size:
                    text = text[self.write_whole_entries(text[: end or text.index(b"\n") + 1]) :]
                else:
                    self.rotate()
        except OSError as error:
            self.loss_reason = error.strerror or ""
        return text

    def write_whole_entries(self, text: bytes) -> int:
        """Returns the number of written bytes. Raises ``OSError`` if there is no room for the first entry."""
        written = 0
        try:
            while written < len(text):
                written += os.write(self.file, text[written:])
        except OSError:
            written = text.rfind(b"\n", 0, written) + 1
            os.ftruncate(self.file, self.size + written)
            if not written:
                raise
        self.size += written
        return written

    def rotate(self) -> None:
        if os.path.exists(self.path):  # Otherwise the last rotation could not create the new file.
            rotate_log(self.path, self.max_files)
        file = os.open(self.path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_APPEND | os.O_CLOEXEC, 0o640)
        os.close(self.file)
        self.file, self.size = file, 0
