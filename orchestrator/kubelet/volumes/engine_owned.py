"""Writes the files of Secrets and similar volumes for a daemon without root, whose engine sets their owners.

The directories stay the daemon's, so the daemon can replace and delete files that it may no longer read.
"""

from __future__ import annotations

import asyncio
import hashlib
import stat
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from orchestrator.kubelet.volumes.atomic import DATA_LINK, Payload, publish_generation, stage_generation
from orchestrator.kubelet.volumes.ownership import OwnerSetter


def depends_on_owners(payload: Payload, group: int | None) -> bool:
    return group is not None or any(file.user is not None or not file.mode & stat.S_IROTH for file in payload.values())


@dataclass
class _VolumeState:
    digest: bytes = b""
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)


class EngineOwnedFiles:
    def __init__(self) -> None:
        self._volumes: dict[str, dict[Path, _VolumeState]] = {}

    async def write(self, engine: OwnerSetter, pod_uid: str, folder: Path, payload: Payload, group: int | None) -> None:
        """Like ``write_atomically``. Programs see new files only after these have their owners."""
        state = self._volumes.setdefault(pod_uid, {}).setdefault(folder, _VolumeState())
        digest = hashlib.sha256(msgspec.msgpack.encode(payload)).digest()
        async with state.lock:
            is_current = state.digest == digest or any(file.is_placeholder for file in payload.values())
            if is_current and await asyncio.to_thread((folder / DATA_LINK).exists):
                return
            generation = await asyncio.to_thread(stage_generation, folder, payload)
            owners = {f"{generation}/{path}": file.user or 0 for path, file in payload.items()}
            await engine.set_owners(folder, owners, group, read_only=True)
            await asyncio.to_thread(publish_generation, folder, generation, payload)
            state.digest = digest

    def forget_pod(self, pod_uid: str) -> None:
        self._volumes.pop(pod_uid, None)
