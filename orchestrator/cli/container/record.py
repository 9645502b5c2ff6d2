"""The file ``container.json``, which tells the commands where the daemon of a data directory runs."""

from pathlib import Path

import msgspec

from orchestrator.cli.container.ports import PublishedPorts
from orchestrator.cli.errors import CommandError
from orchestrator.daemon.datadir import CONTAINER_FILE
from orchestrator.private_files import write_private_file


class ContainerRecord(msgspec.Struct, frozen=True, rename="camel"):
    """The record is written before anything is created on the engine, so ``podium reset`` finds all of it."""

    name: str
    """The name of the container and of the volume. A random suffix keeps the users of one engine apart."""
    engine_url: str
    engine_context: str
    image: str
    ports: PublishedPorts
    settings_digest: str


def load_record(data_dir: Path) -> ContainerRecord:
    """Raises ``CommandError`` if the file is damaged."""
    path = data_dir / CONTAINER_FILE
    try:
        return msgspec.json.decode(path.read_bytes(), type=ContainerRecord)
    except msgspec.DecodeError as error:
        raise CommandError(f"podium: {path} is damaged ({error}); restore it, or run `podium reset --force`") from error


def save_record(data_dir: Path, record: ContainerRecord) -> None:
    write_private_file(data_dir / CONTAINER_FILE, msgspec.json.format(msgspec.json.encode(record)))
