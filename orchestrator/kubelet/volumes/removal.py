"""Deletes directories of volumes."""

import asyncio
import shutil
from collections.abc import Awaitable, Callable
from pathlib import Path

from orchestrator.health import BackgroundWork

RemoveDirectory = Callable[[Path], Awaitable[None]]
"""Deletes a directory, if there is one. Raises ``OSError`` or ``RuntimeFailure``."""

VOLUME_REMOVAL = BackgroundWork(
    "volume-removal",
    "the volumes of an ended or deleted pod are not removed",
    "remove what keeps the daemon from deleting the files, such as a mount or their permissions",
    expiry_seconds=60,
)


async def remove_directory(folder: Path) -> None:
    """Delete a directory as the daemon's own user."""
    if await asyncio.to_thread(folder.exists):
        await asyncio.to_thread(shutil.rmtree, folder)
