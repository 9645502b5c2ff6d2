"""Finds an image by what the user gave: a file, a directory, standard input, or a name in the Docker engine."""

import asyncio
import shutil
import sys
import tempfile
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path
from typing import IO, TYPE_CHECKING

from orchestrator.cli.errors import CommandError

if TYPE_CHECKING:
    import aiodocker

STDIN = "-"
ARCHIVE_SUFFIXES = (".tar", ".tar.gz", ".tgz", ".tar.xz", ".tar.bz2")


def find_engine_with_image(reference: str) -> str:
    """The identity of the Docker engine that has the image ``reference``; "" for a file or standard input.

    Raises ``CommandError`` if there is neither a file nor an image of this name.
    """
    if reference == STDIN or Path(reference).exists():
        return ""
    if reference.endswith(ARCHIVE_SUFFIXES) or reference.startswith(("/", "./", "../", "~")):
        raise CommandError(f"there is no file {reference}")
    return asyncio.run(_fetch_engine_identity(reference))


@contextmanager
def open_image_source(reference: str, *, exported: bool) -> Iterator[Path]:
    """Yields the path of the image's archive or directory. ``exported``: export it from the Docker engine first."""
    if reference != STDIN and not exported:
        yield Path(reference)
        return
    with tempfile.NamedTemporaryFile(prefix="podium-image-", suffix=".tar") as file:
        if exported:
            asyncio.run(_export_image(reference, file))
        else:
            shutil.copyfileobj(sys.stdin.buffer, file)
        file.flush()
        yield Path(file.name)


async def _fetch_engine_identity(name: str) -> str:
    from orchestrator.kubelet.runtime.docker.images import identify_image_store

    async with _connect_to_engine(name) as docker:
        await docker.images.inspect(name)
        return identify_image_store(await docker.system.info())


async def _export_image(name: str, file: IO[bytes]) -> None:
    async with _connect_to_engine(name) as docker, docker.images.export_image(name) as content:
        async for chunk in content.iter_any():
            file.write(chunk)


@asynccontextmanager
async def _connect_to_engine(name: str) -> AsyncIterator[aiodocker.Docker]:
    from orchestrator.cluster.nodes.engines import check_docker
    from orchestrator.kubelet.runtime.docker.engine import DockerEngine, disconnect, translate_engine_errors
    from orchestrator.kubelet.runtime.docker.podman import may_use_podman, start_podman
    from orchestrator.kubelet.runtime.errors import RuntimeFailure

    try:
        docker = DockerEngine(start_podman() if check_docker() and may_use_podman() else None).connect()
        try:
            with translate_engine_errors("ExportFailed"):
                yield docker
        finally:
            await disconnect(docker)
    except (RuntimeFailure, ValueError) as failure:
        text = failure.message if isinstance(failure, RuntimeFailure) else str(failure)
        raise CommandError(f"{name} is neither a file nor an image of the Docker engine: {text}") from failure
