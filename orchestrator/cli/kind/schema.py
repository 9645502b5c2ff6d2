"""Reads a configuration file of kind, in the version ``v1alpha4``. As with kind, an unknown field is an error."""

import sys
from pathlib import Path
from typing import Any, Literal

import msgspec
from msgspec import field

from orchestrator.cli.errors import CommandError

API_VERSION = "kind.x-k8s.io/v1alpha4"
TEXT_MAPPINGS = ("labels", "runtimeConfig")
"""The mappings whose values kind reads as text, even if YAML takes them for numbers or booleans."""


class Section(msgspec.Struct, frozen=True, forbid_unknown_fields=True, rename="camel"):
    pass


class Mount(Section, frozen=True):
    container_path: str
    host_path: str
    read_only: bool = False
    selinux_relabel: bool = False
    propagation: Literal["", "None", "HostToContainer", "Bidirectional"] = ""


class PortMapping(Section, frozen=True):
    container_port: int
    host_port: int = 0
    listen_address: str = ""
    protocol: str = ""


class JsonPatch(Section, frozen=True):
    kind: str
    patch: str
    group: str = ""
    version: str = ""


class Node(Section, frozen=True):
    role: Literal["control-plane", "worker"] = "control-plane"
    image: str = ""
    labels: dict[str, str] = {}
    extra_mounts: list[Mount] = []
    extra_port_mappings: list[PortMapping] = []
    kubeadm_config_patches: list[str] = []
    json_patches: list[JsonPatch] = field(default=[], name="kubeadmConfigPatchesJSON6902")


class Networking(Section, frozen=True):
    ip_family: Literal["ipv4", "ipv6", "dual"] = "ipv4"
    api_server_port: int = 0
    api_server_address: str = ""
    pod_subnet: str = ""
    service_subnet: str = ""
    disable_default_cni: bool = field(default=False, name="disableDefaultCNI")
    kube_proxy_mode: Literal["", "iptables", "ipvs", "nftables", "none"] = ""
    dns_search: list[str] | None = None


class Configuration(Section, frozen=True):
    kind: str = "Cluster"
    api_version: str = API_VERSION
    name: str = ""
    nodes: list[Node] = []
    networking: Networking = Networking()
    feature_gates: dict[str, bool] = {}
    runtime_config: dict[str, str] = {}
    kubeadm_config_patches: list[str] = []
    json_patches: list[JsonPatch] = field(default=[], name="kubeadmConfigPatchesJSON6902")
    containerd_config_patches: list[str] = []
    containerd_json_patches: list[str] = field(default=[], name="containerdConfigPatchesJSON6902")


def read_configuration(argument: str | None) -> Configuration:
    """The configuration that ``--config`` names. Raises ``CommandError``."""
    if not argument:
        return Configuration()
    title = "standard input" if argument == "-" else argument
    try:
        return parse_configuration(sys.stdin.buffer.read() if argument == "-" else Path(argument).read_bytes())
    except OSError as error:
        raise CommandError(f"cannot read {title}: {error.strerror}") from error
    except ValueError as error:
        raise CommandError(f"{title}: {error}") from error


def parse_configuration(content: bytes) -> Configuration:
    """Raises ``ValueError``."""
    document = load_first_document(content)
    found = (document.get("apiVersion"), document.get("kind")) if isinstance(document, dict) else (None, None)
    if found != (API_VERSION, "Cluster"):
        raise ValueError(f"expected the apiVersion {API_VERSION} and the kind Cluster, found {found[0]} and {found[1]}")
    try:
        return msgspec.convert(_normalize(document), Configuration)
    except msgspec.ValidationError as error:
        raise ValueError(str(error).replace("`$.", "`")) from error


def load_first_document(content: bytes | str) -> Any:
    """kind reads only the first document of a file or a patch. Raises ``ValueError``."""
    import yaml

    from orchestrator.api.files.syntax import FileSyntaxError, decode_text, describe_yaml_error

    try:
        text = decode_text(content)
    except FileSyntaxError as error:
        raise ValueError(str(error)) from error
    try:
        return next(yaml.safe_load_all(text), None)
    except yaml.YAMLError as error:
        raise ValueError(f"not YAML: {describe_yaml_error(text, error)}") from error


def format_scalar(value: Any) -> str:
    return str(value).lower() if isinstance(value, bool) else "" if value is None else str(value)


def _normalize(value: Any, key: str = "") -> Any:
    """Drop the fields without a value, and turn scalars into text where kind does."""
    if isinstance(value, list):
        return [_normalize(item) for item in value if item is not None]
    if not isinstance(value, dict):
        return format_scalar(value) if key == "name" else value
    if key in TEXT_MAPPINGS:
        return {
            str(name): item if isinstance(item, dict | list) else format_scalar(item) for name, item in value.items()
        }
    return {name: _normalize(item, name) for name, item in value.items() if item is not None}
