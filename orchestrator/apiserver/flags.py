"""Settings named after the flags of kube-apiserver, without the leading dashes."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.version import DEFAULT_MINOR

if TYPE_CHECKING:
    from orchestrator.api.features.selection import Features
    from orchestrator.apiserver.authentication.tokens import IssuerSettings


class FlagError(ValueError):
    """The error for a flag whose value cannot be used; the message says why."""

    def __init__(self, flag: str, why: str) -> None:
        super().__init__(why)
        self.flag = flag


@dataclass(frozen=True, slots=True)
class Flag:
    """The type of a flag's value. If ``path`` is true, the value is a file name, relative to the configuration file."""

    kind: type[Any]
    path: bool = False
    repeats: bool = False
    """Whether the flag has several values, separated by commas."""


TOKEN_FLAGS = {
    "api-audiences": Flag(str, repeats=True),
    "service-account-issuer": Flag(str, repeats=True),
    "service-account-jwks-uri": Flag(str),
    "service-account-key-file": Flag(str, path=True, repeats=True),
    "service-account-signing-key-file": Flag(str, path=True),
}
FLAGS = {
    **TOKEN_FLAGS,
    "admission-control-config-file": Flag(str, path=True),
    "anonymous-auth": Flag(bool),
    "audit-log-compress": Flag(bool),
    "audit-log-maxage": Flag(int),
    "audit-log-maxbackup": Flag(int),
    "audit-log-maxsize": Flag(int),
    "audit-log-path": Flag(str, path=True),
    "audit-policy-file": Flag(str, path=True),
    "audit-webhook-batch-buffer-size": Flag(int),
    "audit-webhook-batch-max-size": Flag(int),
    "audit-webhook-batch-max-wait": Flag(str),
    "audit-webhook-config-file": Flag(str, path=True),
    "audit-webhook-initial-backoff": Flag(str),
    "authentication-config": Flag(str, path=True),
    "authentication-token-webhook-cache-ttl": Flag(str),
    "authentication-token-webhook-config-file": Flag(str, path=True),
    "authentication-token-webhook-version": Flag(str),
    "authorization-config": Flag(str, path=True),
    "authorization-mode": Flag(str),
    "authorization-webhook-cache-authorized-ttl": Flag(str),
    "authorization-webhook-cache-unauthorized-ttl": Flag(str),
    "authorization-webhook-config-file": Flag(str, path=True),
    "authorization-webhook-version": Flag(str),
    "disable-admission-plugins": Flag(str),
    "disable-http2-serving": Flag(bool),
    "emulated-version": Flag(str),
    "enable-admission-plugins": Flag(str),
    "enable-bootstrap-token-auth": Flag(bool),
    "enable-priority-and-fairness": Flag(bool),
    "feature-gates": Flag(str),
    "max-mutating-requests-inflight": Flag(int),
    "max-requests-inflight": Flag(int),
    "runtime-config": Flag(str),
    "service-node-port-range": Flag(str),
    "token-auth-file": Flag(str, path=True),
}
NODE_PORT_FLAG = "service-node-port-range"
DEFAULT_NODE_PORTS = "30000-32767"
FEATURE_FLAGS = ("emulated-version", "feature-gates", "runtime-config")


def list_alpn_protocols(flags: Mapping[str, Any]) -> list[str]:
    """The protocols that the API server offers in a TLS handshake."""
    return ["http/1.1"] if flags.get("disable-http2-serving") else ["h2", "http/1.1"]


def resolve_flags(flags: Mapping[str, Any], folder: Path) -> dict[str, Any]:
    """Check names and types, and make file names absolute. Raises FlagError."""
    resolved = {}
    for name, given in flags.items():
        value = str(given) if name == "emulated-version" else given  # YAML parses an unquoted version as a number.
        flag = FLAGS.get(name)
        if flag is None:
            raise FlagError(name, f"no such setting; there are {', '.join(sorted(FLAGS))}")
        if not isinstance(value, flag.kind) or isinstance(value, bool) is not (flag.kind is bool):
            raise FlagError(name, f"expected {flag.kind.__name__}, found {value!r}")
        if flag.kind is int and value < 0:
            raise FlagError(name, f"expected no negative number, found {value}")
        if flag.path and value not in ("", "-"):
            paths = _split_values(value) if flag.repeats else (value,)
            value = ",".join(str((folder / Path(path).expanduser()).absolute()) for path in paths)
        resolved[name] = value
    return resolved


def build_server_settings(flags: Mapping[str, Any]) -> dict[str, Any]:
    """The arguments of ``ServerConfig`` for resolved flags. Reads the files that they name. Raises FlagError."""
    settings = {DIRECT_SETTINGS[name]: value for name, value in flags.items() if name in DIRECT_SETTINGS}
    for setting, read in READERS.items():
        value = read(flags)
        if value is not None:
            settings[setting] = value
    if NODE_PORT_FLAG in flags:
        ports = parse_node_port_range(flags[NODE_PORT_FLAG])
        settings |= {"node_port_first": ports[0], "node_port_last": ports[-1]}
    if issuers := _split_values(flags.get("service-account-issuer", "")):
        settings["issuer"] = issuers[0]
    if audiences := _split_values(flags.get("api-audiences", "")) or issuers:
        settings["audiences"] = audiences
    return settings


def read_issuer_settings(flags: Mapping[str, Any]) -> IssuerSettings:
    """Reads the files of the keys. Raises FlagError."""
    from orchestrator.apiserver.authentication.tokens import IssuerSettings

    issuers, uri = _split_values(flags.get("service-account-issuer", "")), flags.get("service-account-jwks-uri", "")
    if uri and not uri.startswith("https://"):
        raise FlagError("service-account-jwks-uri", f"expected an https URL, found {uri!r}")
    signing_flag, trusted_flag = "service-account-signing-key-file", "service-account-key-file"
    signing_path, paths = flags.get(signing_flag), _split_values(flags.get(trusted_flag, ""))
    if not signing_path and not paths:
        return IssuerSettings(issuers, uri)
    from orchestrator.apiserver.authentication.key_files import load_signing_key, load_token_keys

    signing_key = _read_flag_file(signing_flag, load_signing_key, signing_path) if signing_path else None
    trusted_keys = (key for path in paths for key in _read_flag_file(trusted_flag, load_token_keys, path))
    return IssuerSettings(issuers, uri, signing_key, tuple(trusted_keys))


def _split_values(text: str) -> tuple[str, ...]:
    return tuple(filter(None, map(str.strip, text.split(","))))


def parse_node_port_range(text: str) -> range:
    """Parse ``FIRST-LAST``. Raises FlagError."""
    first, _, last = text.partition("-")
    if not (first.isdecimal() and last.isdecimal() and 0 < int(first) <= int(last) < 2**16):
        raise FlagError(NODE_PORT_FLAG, f"expected 30000-32767, found {text}")
    return range(int(first), int(last) + 1)


def check_cluster_flags(flags: Mapping[str, Any], folder: Path) -> dict[str, Any]:
    """Resolve and check the flags of a whole cluster, in which the gates of nodes and controllers matter too.

    Raises FlagError.
    """
    resolved = resolve_flags(flags, folder)
    build_server_settings(resolved)
    read_issuer_settings(resolved)
    if "feature-gates" in resolved:
        read_features(resolved, apiserver_only=False)
    return resolved


def read_features(flags: Mapping[str, Any], *, apiserver_only: bool = True) -> Features:
    """The version, gates and resources that the flags select. Raises FlagError."""
    from orchestrator.api.features.selection import Features

    if not any(flags.get(flag) for flag in FEATURE_FLAGS):
        return Features()
    from orchestrator.api.features import apis, gates, support

    with _attribute_errors_to("emulated-version"):
        minor = gates.parse_version(flags.get("emulated-version") or f"1.{DEFAULT_MINOR}")
    with _attribute_errors_to("feature-gates"):
        switches = gates.parse_switches(flags.get("feature-gates", ""))
        enabled = gates.resolve_gates(minor, switches)
        support.require_followed(minor, switches, apiserver_only=apiserver_only)
    with _attribute_errors_to("runtime-config"):
        api_switches = gates.parse_switches(flags.get("runtime-config", ""), bare_is_true=True)
        resources = apis.select_resources(minor, enabled, api_switches)
    warnings = support.list_gate_warnings(minor, enabled) if switches else []
    if missing := apis.list_missing_apis(minor, enabled, api_switches):
        warnings.append(f"Podium does not implement these APIs: {', '.join(missing)}")
    return Features(minor, enabled, resources, tuple(warnings))


@contextmanager
def _attribute_errors_to(flag: str) -> Iterator[None]:
    try:
        yield
    except ValueError as error:
        raise FlagError(flag, str(error)) from error


def _read_selected_features(flags: Mapping[str, Any]) -> Features | None:
    return read_features(flags) if any(flag in flags for flag in FEATURE_FLAGS) else None


def _read_static_tokens(flags: Mapping[str, Any]) -> Any:
    path = flags.get("token-auth-file")
    if not path:
        return None
    from orchestrator.apiserver.authentication.static_tokens import load_static_tokens

    return _read_flag_file("token-auth-file", load_static_tokens, path)


def _read_audit_settings(flags: Mapping[str, Any]) -> Any:
    policy, path = flags.get("audit-policy-file"), flags.get("audit-log-path")
    webhook = flags.get("audit-webhook-config-file")
    if not policy and not path and not webhook:
        return None
    if not policy:
        other = "audit-log-path" if path else "audit-webhook-config-file"
        raise FlagError("audit-policy-file", f"expected a policy file, because {other} is set")
    if not path and not webhook:
        reason = "expected the path of the log, or audit-webhook-config-file, because audit-policy-file is set"
        raise FlagError("audit-log-path", reason)
    from orchestrator.apiserver.audit.policy import read_policy
    from orchestrator.apiserver.audit.settings import AuditSettings, LogSettings

    rotation = {field: flags[flag] for flag, field in ROTATION.items() if flag in flags}
    log = LogSettings(path, **rotation) if path else None
    return AuditSettings(
        _read_flag_file("audit-policy-file", read_policy, policy), log, _read_audit_webhook(flags, webhook)
    )


def _read_audit_webhook(flags: Mapping[str, Any], path: str | None) -> Any:
    if not path:
        return None
    from orchestrator.apiserver.audit.settings import WebhookSettings
    from orchestrator.apiserver.webhook_service import load_webhook_kubeconfig

    buffered = flags.get("audit-webhook-batch-buffer-size", 10_000)
    size = flags.get("audit-webhook-batch-max-size", 400)
    if not 0 < size <= buffered:
        raise FlagError("audit-webhook-batch-max-size", f"expected 1 to audit-webhook-batch-buffer-size, found {size}")
    return WebhookSettings(
        _read_flag_file("audit-webhook-config-file", load_webhook_kubeconfig, path),
        buffered,
        size,
        _read_duration_flag(flags, "audit-webhook-batch-max-wait", 30.0),
        _read_duration_flag(flags, "audit-webhook-initial-backoff", 10.0),
    )


def _read_authentication_config(flags: Mapping[str, Any]) -> Any:
    path = flags.get("authentication-config")
    if not path:
        return None
    from orchestrator.apiserver.authentication.configuration import load_authentication_config

    configuration = _read_flag_file("authentication-config", load_authentication_config, path)
    if configuration.anonymous is not None and "anonymous-auth" in flags:
        raise FlagError("anonymous-auth", "it may not be set beside the field anonymous of authentication-config")
    return configuration


def _read_token_webhook(flags: Mapping[str, Any]) -> Any:
    path = flags.get("authentication-token-webhook-config-file")
    if not path:
        return None
    from orchestrator.apiserver.webhook_service import load_webhook_kubeconfig

    service = _read_flag_file("authentication-token-webhook-config-file", load_webhook_kubeconfig, path)
    ttl = _read_duration_flag(flags, "authentication-token-webhook-cache-ttl", 120.0)
    return service, ttl, _read_review_version(flags, "authentication-token-webhook-version")


def _read_review_version(flags: Mapping[str, Any], flag: str) -> str:
    version: str = flags.get(flag, "v1beta1")
    if version not in ("v1", "v1beta1"):
        raise FlagError(flag, f"expected v1 or v1beta1, found {version!r}")
    return version


def _read_authorizers(flags: Mapping[str, Any]) -> Any:
    path, modes = flags.get("authorization-config"), flags.get("authorization-mode")
    webhook = flags.get("authorization-webhook-config-file", "")
    if path:
        from orchestrator.apiserver.authorization.configuration import load_authorization_config

        if modes or webhook:
            raise FlagError("authorization-config", "it may not be set beside authorization-mode or its webhook")
        return _read_flag_file("authorization-config", load_authorization_config, path)
    if not modes and not webhook:
        return None
    from orchestrator.apiserver.authorization.modes import parse_authorization_modes

    authorized_ttl = _read_duration_flag(flags, "authorization-webhook-cache-authorized-ttl", 300.0)
    unauthorized_ttl = _read_duration_flag(flags, "authorization-webhook-cache-unauthorized-ttl", 30.0)
    version = _read_review_version(flags, "authorization-webhook-version")
    try:
        return parse_authorization_modes(modes or "", webhook, authorized_ttl, unauthorized_ttl, version)
    except ValueError as error:
        raise FlagError("authorization-mode", str(error)) from error


def _read_duration_flag(flags: Mapping[str, Any], flag: str, default: float) -> float:
    if flag not in flags:
        return default
    from orchestrator.apimachinery.durations import parse_go_duration

    try:
        return parse_go_duration(flags[flag])
    except ValueError as error:
        raise FlagError(flag, str(error)) from error


def select_admission_plugins(flags: Mapping[str, Any]) -> tuple[str, ...] | None:
    """The admission plugins that the flags and the feature gates leave enabled; None if no flag concerns them."""
    plugin_flags = ("enable-admission-plugins", "disable-admission-plugins")
    if not any(flags.get(flag) for flag in (*plugin_flags, *FEATURE_FLAGS)):
        return None
    from orchestrator.apiserver.admission.optional.selection import check_disabled_plugins, select_plugins

    enabled, disabled = (flags.get(flag, "").replace(",", " ").split() for flag in plugin_flags)
    gates = read_features(flags).gates
    with _attribute_errors_to("disable-admission-plugins"):
        check_disabled_plugins(disabled)
    with _attribute_errors_to("enable-admission-plugins"):
        return select_plugins(enabled, disabled, gates)


def _read_pod_security(flags: Mapping[str, Any]) -> Any:
    path = flags.get("admission-control-config-file")
    if not path:
        return None
    from orchestrator.apiserver.admission.configuration import load_pod_security_settings

    return _read_flag_file("admission-control-config-file", load_pod_security_settings, path)


def _read_static_admission(flags: Mapping[str, Any]) -> Any:
    path = flags.get("admission-control-config-file")
    if not path:
        return None
    from orchestrator.apiserver.admission.configuration import read_manifest_directories
    from orchestrator.apiserver.admission.static_manifests import load_static_manifests

    gates = read_features(flags).gates
    with _attribute_errors_to("admission-control-config-file"):
        directories = read_manifest_directories(Path(path))
        if directories and "ManifestBasedAdmissionControlConfig" not in gates:
            raise ValueError("staticManifestsDir needs the feature gate ManifestBasedAdmissionControlConfig")
        return tuple(load_static_manifests(plugin, directory) for plugin, directory in directories.items())


def _count_seats(flags: Mapping[str, Any]) -> int | None:
    """The total number of flow control seats: the sum of the limits for read-only and for mutating requests."""
    if not flags.get("enable-priority-and-fairness", True):
        return 0
    limits = {"max-requests-inflight": 400, "max-mutating-requests-inflight": 200}
    total: int = sum(flags.get(flag, default) for flag, default in limits.items())
    if not total:
        raise FlagError("max-requests-inflight", "expected more than 0 requests in all")
    return total


def _read_flag_file(flag: str, read: Callable[[Path], Any], path: str) -> Any:
    with _attribute_errors_to(flag):
        return read(Path(path))


ROTATION = {
    "audit-log-maxsize": "max_megabytes",
    "audit-log-maxbackup": "max_backups",
    "audit-log-maxage": "max_days",
    "audit-log-compress": "compress",
}
DIRECT_SETTINGS = {
    "anonymous-auth": "anonymous",
    "authentication-config": "authentication_file",
    "authorization-config": "authorization_file",
    "enable-bootstrap-token-auth": "bootstrap_tokens",
}
"""Flags whose value becomes a ``ServerConfig`` setting unchanged."""
READERS: dict[str, Callable[[Mapping[str, Any]], Any]] = {
    "features": _read_selected_features,
    "admission": select_admission_plugins,
    "audit": _read_audit_settings,
    "pod_security": _read_pod_security,
    "static_admission": _read_static_admission,
    "authentication": _read_authentication_config,
    "static_tokens": _read_static_tokens,
    "token_webhook": _read_token_webhook,
    "authorizers": _read_authorizers,
    "seats": _count_seats,
}
"""Settings that are made from several flags or from a file; None: the default."""
