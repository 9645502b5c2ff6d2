"""The file into which a container may write why it ended. Blocking: call it in a thread."""

from pathlib import Path

MAX_MESSAGE_BYTES = 4096


def create_message_file(file: Path) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.touch()
    file.chmod(0o666)


def read_termination_message(file: Path) -> bytes:
    try:
        with file.open("rb") as opened:
            return opened.read(MAX_MESSAGE_BYTES)
    except FileNotFoundError:
        return b""
