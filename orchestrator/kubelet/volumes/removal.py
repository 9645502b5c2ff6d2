"""Deletes directories of volumes."""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import Awaitable, Callable
from pathlib import Path

RemoveDirectory = Callable[[Path], Awaitable[None]]
"""Deletes a directory, if there is one. Raises ``OSError`` or ``RuntimeFailure``."""


async def remove_directory(folder: Path) -> None:
    """Delete a directory as the daemon's own user."""
    if await asyncio.to_thread(folder.exists):
        await asyncio.to_thread(shutil.rmtree, folder)
