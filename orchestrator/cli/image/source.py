"""Finds an image by what the user gave: a file, a directory, standard input, or a name in the Docker engine."""

from __future__ import annotations

import asyncio
import shutil
import sys
import tempfile
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path
from typing import IO, TYPE_CHECKING

from orchestrator.cli.terminal import CommandError

if TYPE_CHECKING:
    import aiodocker

STDIN = "-"
ENDINGS = (".tar", ".tar.gz", ".tgz", ".tar.xz", ".tar.bz2")


def engine_of(word: str) -> str:
    """The identity of the Docker engine that has the image ``word``; "" for a file or standard input.

    Raises ``CommandError`` if there is neither a file nor an image of this name.
    """
    if word == STDIN or Path(word).exists():
        return ""
    if word.endswith(ENDINGS) or word.startswith(("/", "./", "../", "~")):
        raise CommandError(f"there is no file {word}")
    return asyncio.run(_identity(word))


@contextmanager
def opened(word: str, *, exported: bool) -> Iterator[Path]:
    """Yields the path of the image's archive or directory. ``exported``: export it from the Docker engine first."""
    if word != STDIN and not exported:
        yield Path(word)
        return
    with tempfile.NamedTemporaryFile(prefix="podium-image-", suffix=".tar") as file:
        if exported:
            asyncio.run(_export(word, file))
        else:
            shutil.copyfileobj(sys.stdin.buffer, file)
        file.flush()
        yield Path(file.name)


async def _identity(name: str) -> str:
    async with _engine(name) as docker:
        await docker.images.inspect(name)
        return f"docker {(await docker.system.info())['ID']}"


async def _export(name: str, file: IO[bytes]) -> None:
    async with _engine(name) as docker, docker.images.export_image(name) as content:
        async for piece in content.iter_any():
            file.write(piece)


@asynccontextmanager
async def _engine(name: str) -> AsyncIterator[aiodocker.Docker]:
    from orchestrator.kubelet.runtime.docker.engine import Engine, disconnect, engine
    from orchestrator.kubelet.runtime.errors import RuntimeFailure

    try:
        docker = Engine().connect()
        try:
            with engine("ExportFailed"):
                yield docker
        finally:
            await disconnect(docker)
    except (RuntimeFailure, ValueError) as failure:
        text = failure.message if isinstance(failure, RuntimeFailure) else str(failure)
        raise CommandError(f"{name} is neither a file nor an image of the Docker engine: {text}") from failure
