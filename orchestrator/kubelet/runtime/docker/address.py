"""Finds the engine of the ``docker`` command: ``DOCKER_HOST``, else the current context, else the usual socket."""

from __future__ import annotations

import hashlib
import json
import os
import stat
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

DEFAULT_SOCKET = "/var/run/docker.sock"
UNIX_SCHEME = "unix://"


class EngineAddress(NamedTuple):
    """The URL of a Docker engine. ``context`` is the name of the context that the URL is from; it may have certificates
    for the connection."""

    url: str
    context: str = ""

    @property
    def socket(self) -> Path | None:
        """The socket on this machine; None for an engine that is reached by network."""
        return Path(self.url.removeprefix(UNIX_SCHEME)) if self.url.startswith(UNIX_SCHEME) else None

    def is_usable(self) -> bool:
        """Whether the address is a Unix socket to which this user may connect."""
        try:
            return (
                self.socket is not None
                and stat.S_ISSOCK(self.socket.stat().st_mode)
                and os.access(self.socket, os.W_OK)
            )
        except OSError:
            return False


def find_address(environment: Mapping[str, str] | None = None) -> EngineAddress:
    """The engine's address. Raises ``ValueError`` if the configuration of the ``docker`` command is unusable."""
    environment = os.environ if environment is None else environment
    if environment.get("DOCKER_HOST"):
        return EngineAddress(environment["DOCKER_HOST"])
    folder = Path(environment.get("DOCKER_CONFIG") or Path(environment.get("HOME") or Path.home()) / ".docker")
    config = _read_json_object(folder / "config.json") if (folder / "config.json").exists() else {}
    context = environment.get("DOCKER_CONTEXT") or config.get("currentContext") or "default"
    if context == "default":
        return EngineAddress(f"{UNIX_SCHEME}{DEFAULT_SOCKET}")
    file = folder / "contexts" / "meta" / hashlib.sha256(context.encode()).hexdigest() / "meta.json"
    try:
        return EngineAddress(str(_read_json_object(file)["Endpoints"]["docker"]["Host"]), context)
    except (KeyError, TypeError) as failure:
        raise ValueError(f"Docker context {context!r}: {file} names no host") from failure


def _read_json_object(file: Path) -> dict[str, Any]:
    try:
        document = json.loads(file.read_bytes())
    except (OSError, ValueError) as failure:
        raise ValueError(f"cannot read {file}: {failure}") from failure
    if not isinstance(document, dict):
        raise ValueError(f"cannot read {file}: expected an object, found {type(document).__name__}")
    return document
