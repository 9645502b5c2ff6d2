"""A cluster's address and our credentials, from a kubeconfig or from the service account mounted in a pod."""

from __future__ import annotations

import base64
import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import msgspec
import yaml

from orchestrator.client.errors import KubeconfigError

IN_CLUSTER = Path("/var/run/secrets/kubernetes.io/serviceaccount")
SERVERS_EXTENSION = "podium.dev/servers"
"""The extension of a kubeconfig's cluster entry that lists all API servers of the cluster."""
LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
SECTIONS = ("clusters", "users", "contexts")
PATH_FIELDS = ("certificate-authority", "client-certificate", "client-key", "tokenFile")
"""Fields that are paths relative to the kubeconfig."""


class ClusterAccess(msgspec.Struct, frozen=True):
    """A server and the credentials for it. Certificates and keys are PEM."""

    server: str
    namespace: str = "default"
    authority: bytes = b""
    insecure: bool = False
    certificate: bytes = b""
    key: bytes = b""
    token: str = ""
    token_file: str = ""
    """The path of a token file. It is read again for each request, because tokens in pods are rotated."""
    user: str = ""
    password: str = ""
    server_name: str = ""
    others: tuple[str, ...] = ()
    """More servers of the same cluster, used when ``server`` fails."""

    def rotate_servers(self) -> ClusterAccess:
        """A copy with the same credentials that tries the next server first."""
        if not self.others:
            return self
        return msgspec.structs.replace(self, server=self.others[0], others=(*self.others[1:], self.server))


def load_kubeconfig(
    path: str | Path | None = None, *, context: str = "", environment: Mapping[str, str] | None = None
) -> ClusterAccess:
    """Read a context of a kubeconfig. ``path`` defaults to ``$KUBECONFIG``, then ``~/.kube/config``.

    Raises ``KubeconfigError``.
    """
    variables = os.environ if environment is None else environment
    file = Path(path or variables.get("KUBECONFIG", "").split(":")[0] or Path.home() / ".kube" / "config")
    try:
        document = yaml.load(file.read_bytes(), Loader=LOADER)
    except OSError as failure:
        raise KubeconfigError(str(file), "a readable file", failure.strerror or str(failure)) from failure
    except yaml.YAMLError as failure:
        raise KubeconfigError(str(file), "YAML", str(failure).replace("\n", " ")) from failure
    if not isinstance(document, dict):
        raise KubeconfigError(str(file), "a mapping", type(document).__name__)
    return parse_kubeconfig(document, str(file), context=context)


def load_merged_kubeconfigs(paths: Sequence[Path], *, context: str = "") -> ClusterAccess:
    """Read a context of one or more kubeconfigs, merged as by kubectl. Raises ``KubeconfigError``.

    For entries of the same name, and for the current context, the first file wins.
    """
    if len(paths) == 1:
        return load_kubeconfig(paths[0], context=context)
    merged: dict[str, Any] = {}
    for document in map(_read_with_absolute_paths, paths):
        context = context or document.get("current-context") or ""
        for section in SECTIONS:
            entries = merged.setdefault(section, [])
            names = {entry.get("name") for entry in entries}
            entries.extend(entry for entry in document.get(section) or () if entry.get("name") not in names)
    return parse_kubeconfig(merged, str(paths[0]), context=context)


def parse_kubeconfig(document: dict[str, Any], path: str, *, context: str = "") -> ClusterAccess:
    """Read one context of a decoded kubeconfig. Paths in it are relative to the folder of ``path``."""
    name = context or document.get("current-context") or ""
    context_entry = _find_named_entry(document, "contexts", name, "context", path)
    cluster = _find_named_entry(document, "clusters", context_entry.get("cluster", ""), "cluster", path)
    user = (
        _find_named_entry(document, "users", context_entry.get("user", ""), "user", path)
        if context_entry.get("user")
        else {}
    )
    if "server" not in cluster:
        raise KubeconfigError(path, f"a server in the cluster {context_entry.get('cluster', '')!r}", "none")
    if "exec" in user or "auth-provider" in user:
        raise KubeconfigError(path, "a certificate, token or password", "a credential plugin")
    folder = Path(path).parent
    return ClusterAccess(
        server=cluster["server"].rstrip("/"),
        namespace=context_entry.get("namespace", "default"),
        authority=_read_inline_or_file(cluster, "certificate-authority", folder, path),
        insecure=bool(cluster.get("insecure-skip-tls-verify")),
        certificate=_read_inline_or_file(user, "client-certificate", folder, path),
        key=_read_inline_or_file(user, "client-key", folder, path),
        token=user.get("token", ""),
        token_file=str(folder / user["tokenFile"]) if "tokenFile" in user else "",
        user=user.get("username", ""),
        password=user.get("password", ""),
        server_name=cluster.get("tls-server-name", ""),
        others=_read_other_servers(cluster, path),
    )


def load_in_cluster_config(folder: Path = IN_CLUSTER, environment: Mapping[str, str] | None = None) -> ClusterAccess:
    """The access that a pod has by its service account. Raises ``KubeconfigError`` outside a pod."""
    variables = os.environ if environment is None else environment
    host, port = variables.get("KUBERNETES_SERVICE_HOST", ""), variables.get("KUBERNETES_SERVICE_PORT", "443")
    if not host or not (folder / "token").exists():
        raise KubeconfigError(str(folder), "KUBERNETES_SERVICE_HOST and a mounted token", "neither: not in a pod")
    host = f"[{host}]" if ":" in host else host
    return ClusterAccess(
        server=f"https://{host}:{port}",
        namespace=(folder / "namespace").read_text().strip(),
        authority=(folder / "ca.crt").read_bytes(),
        token_file=str(folder / "token"),
    )


def _read_with_absolute_paths(path: Path) -> dict[str, Any]:
    """Decode a kubeconfig and resolve the paths in it against its folder. Raises ``KubeconfigError``."""
    try:
        document: dict[str, Any] = yaml.load(path.read_bytes(), Loader=LOADER) or {}
    except (OSError, yaml.YAMLError) as error:
        raise KubeconfigError(str(path), "a readable kubeconfig", str(error).replace("\n", " ")) from error
    for section in ("clusters", "users"):
        for entry in document.get(section) or ():
            fields = entry.get(section.removesuffix("s")) or {}
            for name in PATH_FIELDS:
                if name in fields:
                    fields[name] = str(path.parent / fields[name])
    return document


def _find_named_entry(document: dict[str, Any], section: str, name: str, field: str, path: str) -> dict[str, Any]:
    for entry in document.get(section) or ():
        if entry.get("name") == name:
            values: dict[str, Any] = entry.get(field) or {}
            return values
    available = ", ".join(entry.get("name", "") for entry in document.get(section) or ()) or "none"
    raise KubeconfigError(path, f"a {field} named {name!r}", available)


def _read_other_servers(cluster: dict[str, Any], path: str) -> tuple[str, ...]:
    """The other API servers, from Podium's kubeconfig extension; kubectl uses one server and ignores extensions."""
    for entry in cluster.get("extensions") or ():
        if entry.get("name") == SERVERS_EXTENSION:
            servers = entry.get("extension")
            if not isinstance(servers, list) or not all(isinstance(server, str) for server in servers):
                raise KubeconfigError(path, f"a list of servers in the extension {SERVERS_EXTENSION}", repr(servers))
            others = dict.fromkeys(server.rstrip("/") for server in servers)
            others.pop(cluster["server"].rstrip("/"), None)
            return tuple(others)
    return ()


def _read_inline_or_file(section: dict[str, Any], name: str, folder: Path, path: str) -> bytes:
    inline = section.get(f"{name}-data")
    if inline:
        try:
            return base64.b64decode(inline, validate=True)
        except ValueError as failure:
            raise KubeconfigError(path, f"base64 in {name}-data", str(failure)) from failure
    if name not in section:
        return b""
    try:
        content: bytes = (folder / section[name]).read_bytes()
    except OSError as failure:
        raise KubeconfigError(path, f"a readable {name}", f"{section[name]}: {failure.strerror}") from failure
    return content
