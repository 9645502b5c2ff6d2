"""Reads the flags that envtest and its users give to kube-apiserver. Pure, but for the files that flags name."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from orchestrator.apimachinery.durations import go_duration
from orchestrator.apiserver.flags import FLAGS, FlagError, resolve
from orchestrator.daemon.config import ClusterConfig
from orchestrator.daemon.errors import ConfigError

READ = (
    *("bind-address", "cert-dir", "client-ca-file", "event-ttl", "secure-port", "service-account-issuer"),
    *("api-audiences", "service-account-signing-key-file", "service-cluster-ip-range", "service-node-port-range"),
    *("tls-cert-file", "tls-private-key-file"),
)
"""The flags of kube-apiserver that are used here, besides those in ``apiserver.flags``."""
MET = ("allow-privileged", "etcd-prefix", "etcd-servers", "service-account-key-file", "v")
"""Flags that have no effect here and are not reported as ignored."""
DEFAULT_RANGE = "10.0.0.0/24"


@dataclass(frozen=True, slots=True)
class PlaneFlags:
    """``server`` are fields of ``ServerConfig``; ``ignored`` the given flags that have no effect."""

    cluster: ClusterConfig
    server: dict[str, Any]
    certificate: Path
    key: Path
    creates_keys: bool
    """Whether ``certificate`` and ``key`` are created if missing. True without ``--tls-cert-file``."""
    signing_key: Path | None
    client_ca: Path | None
    ignored: tuple[str, ...]


def parse(arguments: Sequence[str]) -> dict[str, str]:
    """The values of ``--name=value`` or ``--name value`` by name. Those of repeated flags are joined by commas."""
    found: dict[str, str] = {}
    words = iter(range(len(arguments)))
    for at in words:
        name, equals, value = arguments[at].removeprefix("-").removeprefix("-").partition("=")
        if not arguments[at].startswith("-") or not name:
            raise FlagError(arguments[at], "expected a flag such as --secure-port=6443")
        if not equals:
            follows = at + 1 < len(arguments) and not arguments[at + 1].startswith("--")
            value = arguments[next(words)] if follows else "true"
        found[name] = f"{found[name]},{value}" if name in found else value
    return found


def read(flags: Mapping[str, str], folder: Path) -> PlaneFlags:
    """The settings of an API server; paths are relative to ``folder``. Raises ``FlagError``."""

    def path(name: str, default: str = "") -> Path | None:
        text = flags.get(name, default)
        return folder / text if text else None

    keys = folder / flags.get("cert-dir", ".")
    try:
        cluster = ClusterConfig(
            nodes=0,
            runtime="simulated",
            listen=(flags.get("bind-address", "127.0.0.1"), _number(flags, "secure-port", 6443)),
            service_cidr=flags.get("service-cluster-ip-range", DEFAULT_RANGE),
            apiserver=resolve({name: _typed(name, flags[name]) for name in flags if name in FLAGS}, folder),
        )
    except ConfigError as error:
        raise FlagError("service-cluster-ip-range", str(error)) from error
    return PlaneFlags(
        cluster=cluster,
        server=_server(flags),
        certificate=path("tls-cert-file") or keys / "apiserver.crt",
        key=path("tls-private-key-file") or keys / "apiserver.key",
        creates_keys="tls-cert-file" not in flags,
        signing_key=path("service-account-signing-key-file"),
        client_ca=path("client-ca-file"),
        ignored=tuple(name for name in flags if name not in (*READ, *MET, *FLAGS)),
    )


def _server(flags: Mapping[str, str]) -> dict[str, Any]:
    """The fields of ``ServerConfig`` that ``ClusterConfig`` does not set."""
    found: dict[str, Any] = {}
    if "service-account-issuer" in flags:
        found["issuer"] = flags["service-account-issuer"].split(",")[0]
        found["audiences"] = (found["issuer"],)
    if "api-audiences" in flags:
        found["audiences"] = tuple(flags["api-audiences"].split(","))
    if "event-ttl" in flags:
        try:
            found["event_ttl_seconds"] = go_duration(flags["event-ttl"])
        except ValueError as error:
            raise FlagError("event-ttl", str(error)) from error
    if "service-node-port-range" in flags:
        first, _, last = flags["service-node-port-range"].partition("-")
        if not (first.isdigit() and last.isdigit()):
            raise FlagError("service-node-port-range", f"expected 30000-32767, found {first}-{last}")
        found |= {"node_port_first": int(first), "node_port_last": int(last)}
    return found


def _typed(name: str, text: str) -> Any:
    kind = FLAGS[name].kind
    if kind is bool and text in ("true", "false"):
        return text == "true"
    return int(text) if kind is int and text.isdigit() else text


def _number(flags: Mapping[str, str], name: str, default: int) -> int:
    text = flags.get(name, str(default))
    if not text.isdigit() or not 0 < int(text) < 65536:
        raise FlagError(name, f"expected a port, found {text!r}")
    return int(text)
