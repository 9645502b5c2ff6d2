"""Reads the flags that envtest and its users give to kube-apiserver. Pure, but for the files that flags name."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from orchestrator.apimachinery.durations import parse_go_duration
from orchestrator.apiserver.flags import (
    FLAGS,
    NODE_PORT_FLAG,
    TOKEN_FLAGS,
    FlagError,
    parse_node_port_range,
    resolve_flags,
)
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import ConfigError

SHARED_FLAGS = FLAGS.keys() - TOKEN_FLAGS.keys()
"""The flags that mean the same as in a daemon, which has keys for tokens of its own."""
SUPPORTED_FLAGS = (
    *("bind-address", "cert-dir", "client-ca-file", "event-ttl", "secure-port", "service-account-issuer"),
    *(
        "api-audiences",
        "service-account-signing-key-file",
        "service-cluster-ip-range",
    ),
    *("tls-cert-file", "tls-private-key-file"),
)
"""The flags of kube-apiserver that are used here, besides those in ``apiserver.flags``."""
SILENTLY_IGNORED_FLAGS = ("etcd-prefix", "etcd-servers", "service-account-key-file", "v")
"""Flags that have no effect here and are not reported as ignored."""
UNSUPPORTED_FLAGS = {
    "admission-control": "",
    "allow-privileged": "true",
    "default-not-ready-toleration-seconds": "300",
    "default-unreachable-toleration-seconds": "300",
    "emulation-forward-compatible": "false",
    "enable-garbage-collector": "true",
    "min-compatibility-version": "",
    "oidc-issuer-url": "",
    "runtime-config-emulation-forward-compatible": "false",
    "service-account-lookup": "true",
    "service-account-max-token-expiration": "",
    "service-account-signing-endpoint": "",
}
"""Flags that would change the result of a test, each with the only value that Podium follows. Others are refused."""
DEFAULT_RANGE = "10.0.0.0/24"


@dataclass(frozen=True, slots=True)
class ApiServerFlags:
    """The settings that the flags of kube-apiserver give.

    ``server`` holds fields of ``ServerConfig``; ``ignored`` lists the given flags that have no effect.
    """

    cluster: ClusterConfig
    server: dict[str, Any]
    certificate: Path
    key: Path
    creates_keys: bool
    """Whether ``certificate`` and ``key`` are created if missing. True without ``--tls-cert-file``."""
    signing_key: Path | None
    client_ca: Path | None
    ignored: tuple[str, ...]


def parse_flags(arguments: Sequence[str]) -> dict[str, str]:
    """The values of ``--name=value`` or ``--name value`` by name. Those of repeated flags are joined by commas."""
    values: dict[str, str] = {}
    positions = iter(range(len(arguments)))
    for index in positions:
        name, equals, value = arguments[index].removeprefix("-").removeprefix("-").partition("=")
        if not arguments[index].startswith("-") or not name:
            raise FlagError(arguments[index], "expected a flag such as --secure-port=6443")
        if not equals:
            follows = index + 1 < len(arguments) and not arguments[index + 1].startswith("--")
            value = arguments[next(positions)] if follows else "true"
        values[name] = f"{values[name]},{value}" if name in values else value
    return values


def add_default_flags(flags: Mapping[str, str], defaults: Mapping[str, str]) -> dict[str, str]:
    """Combine a suite's flags with the defaults. The suite wins for the version, and for each gate and API."""
    lists = ("feature-gates", "runtime-config")
    joined = {name: f"{defaults[name]},{flags[name]}" for name in lists if name in flags and name in defaults}
    return {**defaults, **flags, **joined}


def build_settings(flags: Mapping[str, str], folder: Path) -> ApiServerFlags:
    """The settings of an API server; paths are relative to ``folder``. Raises ``FlagError``."""

    def resolve_path(name: str, default: str = "") -> Path | None:
        text = flags.get(name, default)
        return folder / text if text else None

    for name, supported in UNSUPPORTED_FLAGS.items():
        if flags.get(name, supported) != supported:
            raise FlagError(
                name, f"Podium supports only the value {supported}" if supported else "Podium lacks this flag"
            )
    keys = folder / flags.get("cert-dir", ".")
    try:
        cluster = ClusterConfig(
            nodes=0,
            runtime="simulated",
            listen=(flags.get("bind-address", "127.0.0.1"), _parse_port(flags, "secure-port", 6443)),
            service_cidr=flags.get("service-cluster-ip-range", DEFAULT_RANGE),
            apiserver=resolve_flags(
                {name: _convert_flag_value(name, flags[name]) for name in flags if name in SHARED_FLAGS}, folder
            ),
        )
    except ConfigError as error:
        raise FlagError("service-cluster-ip-range", str(error)) from error
    return ApiServerFlags(
        cluster=cluster,
        server=_build_server_fields(flags),
        certificate=resolve_path("tls-cert-file") or keys / "apiserver.crt",
        key=resolve_path("tls-private-key-file") or keys / "apiserver.key",
        creates_keys="tls-cert-file" not in flags,
        signing_key=resolve_path("service-account-signing-key-file"),
        client_ca=resolve_path("client-ca-file"),
        ignored=tuple(
            name
            for name in flags
            if name not in (*SUPPORTED_FLAGS, *SILENTLY_IGNORED_FLAGS, *UNSUPPORTED_FLAGS, *SHARED_FLAGS)
        ),
    )


def _build_server_fields(flags: Mapping[str, str]) -> dict[str, Any]:
    """The fields of ``ServerConfig`` that ``ClusterConfig`` does not set."""
    fields: dict[str, Any] = {}
    if "service-account-issuer" in flags:
        fields["issuer"] = flags["service-account-issuer"].split(",")[0]
        fields["audiences"] = (fields["issuer"],)
    if "api-audiences" in flags:
        fields["audiences"] = tuple(flags["api-audiences"].split(","))
    if "event-ttl" in flags:
        try:
            fields["event_ttl_seconds"] = parse_go_duration(flags["event-ttl"])
        except ValueError as error:
            raise FlagError("event-ttl", str(error)) from error
    if NODE_PORT_FLAG in flags:
        ports = parse_node_port_range(flags[NODE_PORT_FLAG])
        fields |= {"node_port_first": ports[0], "node_port_last": ports[-1]}
    return fields


def _convert_flag_value(name: str, text: str) -> Any:
    kind = FLAGS[name].kind
    if kind is bool and text in ("true", "false"):
        return text == "true"
    return int(text) if kind is int and text.isdigit() else text


def _parse_port(flags: Mapping[str, str], name: str, default: int) -> int:
    text = flags.get(name, str(default))
    if not text.isdigit() or not 0 < int(text) < 65536:
        raise FlagError(name, f"expected a port, found {text!r}")
    return int(text)
