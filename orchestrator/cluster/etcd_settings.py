"""Reads and writes the section ``etcd`` of the configuration file."""

from pathlib import Path
from typing import Any

from orchestrator.cluster.errors import ConfigError
from orchestrator.store.etcd_backend.settings import EtcdSettings

FILE_FIELDS = {"caFile": "ca_file", "certFile": "cert_file", "keyFile": "key_file", "passwordFile": "password_file"}
TYPES: dict[str, type] = {**dict.fromkeys(FILE_FIELDS, str), "user": str, "compact": bool}
PAIRED_SETTINGS = (("certFile", "keyFile"), ("user", "passwordFile"))


def parse_etcd_settings(section: dict[str, Any], folder: Path) -> EtcdSettings:
    """Validate the section and its files, whose paths are relative to ``folder``. Raises ``ConfigError``."""
    for name, value in section.items():
        if name not in TYPES:
            raise ConfigError(f"etcd.{name}", f"no such setting; there are {', '.join(sorted(TYPES))}")
        if not isinstance(value, TYPES[name]):
            raise ConfigError(f"etcd.{name}", f"expected {TYPES[name].__name__}, found {value!r}")
    for first, second in PAIRED_SETTINGS:
        if bool(section.get(first)) != bool(section.get(second)):
            raise ConfigError("etcd", f"expected both {first} and {second}, or neither")
    paths = {
        field: _resolve_file(name, section[name], folder) for name, field in FILE_FIELDS.items() if name in section
    }
    settings = EtcdSettings(**paths, user=section.get("user", ""), compact=section.get("compact"))
    if settings.list_tls_files():
        try:
            settings.build_tls_context()
        except OSError as error:
            message = f"expected PEM certificates in caFile and certFile, and an unencrypted key that matches: {error}"
            raise ConfigError("etcd", message) from error
    return settings


def _resolve_file(name: str, text: str, folder: Path) -> Path:
    path = (folder / Path(text).expanduser()).absolute()
    try:
        path.open("rb").close()
    except OSError as error:
        raise ConfigError(f"etcd.{name}", f"cannot read {path}: {error.strerror}") from error
    return path


def format_etcd_settings(settings: EtcdSettings) -> dict[str, Any]:
    """The section from which ``parse_etcd_settings`` recreates ``settings``; empty for the defaults."""
    section: dict[str, Any] = {name: getattr(settings, field) for name, field in FILE_FIELDS.items()}
    section = {name: str(value) for name, value in (section | {"user": settings.user}).items() if value}
    return section if settings.compact is None else section | {"compact": settings.compact}
