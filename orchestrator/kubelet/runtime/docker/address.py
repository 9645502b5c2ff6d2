"""Finds the engine of the ``docker`` command: ``DOCKER_HOST``, else the current context, else the usual socket."""

import hashlib
import json
import os
import socket
import ssl
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

from orchestrator.pki.client_context import create_client_context

DEFAULT_SOCKET = "/var/run/docker.sock"
UNIX_SCHEME = "unix://"
NETWORK_SCHEMES = ("tcp://", "http://", "https://")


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
        return self.socket is not None and is_usable_socket(self.socket)


def find_address(environment: Mapping[str, str] | None = None) -> EngineAddress:
    """The engine's address. Raises ``ValueError`` if the configuration of the ``docker`` command is unusable."""
    environment = os.environ if environment is None else environment
    if environment.get("DOCKER_HOST"):
        return EngineAddress(environment["DOCKER_HOST"])
    folder = _find_config_folder(environment)
    config = _read_json_object(folder / "config.json") if (folder / "config.json").exists() else {}
    context = environment.get("DOCKER_CONTEXT") or config.get("currentContext") or "default"
    if context == "default":
        return EngineAddress(f"{UNIX_SCHEME}{DEFAULT_SOCKET}")
    file = _find_context_folder(environment, context, "meta") / "meta.json"
    try:
        return EngineAddress(str(_read_json_object(file)["Endpoints"]["docker"]["Host"]), context)
    except (KeyError, TypeError) as failure:
        raise ValueError(f"Docker context {context!r}: {file} names no host") from failure


def uses_default_socket() -> bool:
    """Whether neither ``DOCKER_HOST`` nor a Docker context names another engine than that at the usual socket."""
    try:
        return find_address().socket == Path(DEFAULT_SOCKET)
    except ValueError:
        return False


def probe_socket(path: Path) -> OSError | None:
    """The error of a connection to a Unix socket; None if a server listens there."""
    with socket.socket(socket.AF_UNIX) as probe:
        probe.setblocking(False)
        try:
            probe.connect(str(path))
        except BlockingIOError:
            return None  # The server's backlog is full.
        except OSError as error:
            return error
    return None


def create_engine_tls_context(address: EngineAddress, environment: Mapping[str, str]) -> ssl.SSLContext | None:
    """The context for the certificates of the engine's Docker context, or for those that ``DOCKER_TLS_VERIFY`` selects.

    Returns None if the engine does not use TLS. Raises ``ValueError``.
    """
    if not address.url.startswith(NETWORK_SCHEMES):
        return None
    if address.context:
        folder = _find_context_folder(environment, address.context, "tls") / "docker"
        meta = _read_json_object(_find_context_folder(environment, address.context, "meta") / "meta.json")
        verify = not meta["Endpoints"]["docker"].get("SkipTLSVerify")
        if folder.is_dir() or not verify:
            return _load_certificate_folder(folder, verify=verify)
    if environment.get("DOCKER_TLS_VERIFY", "") not in ("", "0"):
        folder = Path(environment.get("DOCKER_CERT_PATH") or _find_config_folder(environment))
        return _load_certificate_folder(folder, verify=True, needs_authority=True)
    return create_client_context() if address.url.startswith("https://") else None


def _load_certificate_folder(folder: Path, *, verify: bool, needs_authority: bool = False) -> ssl.SSLContext:
    authority = folder / "ca.pem"
    try:
        context = create_client_context(authority if needs_authority or authority.exists() else None, verify=verify)
        if (folder / "cert.pem").exists():
            context.load_cert_chain(folder / "cert.pem", folder / "key.pem", password="")
    except OSError as failure:
        raise ValueError(f"cannot read the certificates in {folder}: {failure}") from failure
    return context


def _find_config_folder(environment: Mapping[str, str]) -> Path:
    return Path(environment.get("DOCKER_CONFIG") or Path(environment.get("HOME") or Path.home()) / ".docker")


def _find_context_folder(environment: Mapping[str, str], context: str, part: str) -> Path:
    return _find_config_folder(environment) / "contexts" / part / hashlib.sha256(context.encode()).hexdigest()


def _read_json_object(file: Path) -> dict[str, Any]:
    try:
        document = json.loads(file.read_bytes())
    except (OSError, ValueError) as failure:
        raise ValueError(f"cannot read {file}: {failure}") from failure
    if not isinstance(document, dict):
        raise ValueError(f"cannot read {file}: expected an object, found {type(document).__name__}")
    return document


def is_usable_socket(path: Path) -> bool:
    """Whether ``path`` is a socket to which this user may connect."""
    return os.access(path, os.W_OK) and path.is_socket()
