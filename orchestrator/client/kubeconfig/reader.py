"""Reads the server and the credentials of one context of a kubeconfig, or those of the pod's service account."""

import base64
import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlsplit

import msgspec

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.client.errors import KubeconfigError
from orchestrator.client.kubeconfig.access import ClusterAccess
from orchestrator.client.kubeconfig.files import expect_type, list_kubeconfig_paths, merge_kubeconfigs
from orchestrator.client.kubeconfig.proxy import select_proxy

Object = dict[str, Any]
IN_CLUSTER = Path("/var/run/secrets/kubernetes.io/serviceaccount")
SERVERS_EXTENSION = "podium.dev/servers"
"""The extension of a kubeconfig's cluster entry that lists all API servers of the cluster."""
PLUGIN_EXTENSION = "client.authentication.k8s.io/exec"
"""The extension of a cluster entry that is passed to the credential plugin."""


def load_kubeconfig(
    path: str | Path | None = None,
    *,
    context: str = "",
    environment: Mapping[str, str] | None = None,
    home: Path | None = None,
) -> ClusterAccess:
    """Read a context as kubectl does: from ``path``, else the merged files of ``$KUBECONFIG``, else ``~/.kube/config``.

    In a pod without any of these files, the service account is used. Raises ``KubeconfigError``.
    """
    variables = os.environ if environment is None else environment
    candidates = list_kubeconfig_paths(path, variables, home or Path.home())
    files = [file for file in candidates if os.path.exists(file)]
    if not files and not path and not context:
        with suppress(KubeconfigError):
            return load_in_cluster_config(environment=variables)
    document = merge_kubeconfigs(files or candidates)
    return parse_kubeconfig(document, os.pathsep.join(map(str, files)), context=context, environment=variables)


def parse_kubeconfig(
    document: Object, path: str, *, context: str = "", environment: Mapping[str, str] | None = None
) -> ClusterAccess:
    """Read one context of a decoded kubeconfig. Relative paths in it start at the folder of ``path``."""
    variables = os.environ if environment is None else environment
    name = str(context or document.get("current-context") or "")
    if not name:
        available = _format_names(document, "contexts")
        raise KubeconfigError(path, "a current-context or --context", f"neither; its contexts are: {available}")
    context_entry = _find_named_entry(document, "contexts", name, path)
    cluster = _find_named_entry(document, "clusters", str(context_entry.get("cluster") or ""), path)
    user = _find_named_entry(document, "users", str(context_entry["user"]), path) if context_entry.get("user") else {}
    if not cluster.get("server"):
        raise KubeconfigError(path, f"a server in the cluster {context_entry.get('cluster', '')!r}", "none")
    access = ClusterAccess(
        server="",
        namespace=str(context_entry.get("namespace") or "default"),
        authority=_read_inline_or_file(cluster, "certificate-authority", path),
        insecure=expect_type(cluster.get("insecure-skip-tls-verify"), bool, "insecure-skip-tls-verify", path),
        certificate=_read_inline_or_file(user, "client-certificate", path),
        key=_read_inline_or_file(user, "client-key", path),
        token=_read_text(user, "token", path).strip() or _read_provider_token(user, path),
        token_file=str(Path(path).parent / user["tokenFile"]) if user.get("tokenFile") else "",
        user=_read_text(user, "username", path),
        password=_read_text(user, "password", path),
        server_name=_read_text(cluster, "tls-server-name", path),
        others=_read_other_servers(cluster, path),
        impersonation=_read_impersonation(user, path),
    )
    server = _read_server(cluster, path, uses_tls=bool(access.authority or access.certificate or access.insecure))
    proxy = select_proxy(server, _read_text(cluster, "proxy-url", path), variables, path)
    if server.startswith("http://"):  # As in client-go, credentials go only to a TLS server.
        anonymous = msgspec.structs.replace(access, token="", token_file="", user="", password="")
        return msgspec.structs.replace(anonymous, server=server, proxy=proxy)
    return _add_plugin(msgspec.structs.replace(access, server=server, proxy=proxy), cluster, user, path, variables)


def load_in_cluster_config(folder: Path = IN_CLUSTER, environment: Mapping[str, str] | None = None) -> ClusterAccess:
    """The access that a pod has by its service account. Raises ``KubeconfigError`` outside a pod."""
    variables = os.environ if environment is None else environment
    host, port = variables.get("KUBERNETES_SERVICE_HOST", ""), variables.get("KUBERNETES_SERVICE_PORT", "443")
    if not host or not (folder / "token").exists():
        raise KubeconfigError(str(folder), "KUBERNETES_SERVICE_HOST and a mounted token", "neither: not in a pod")
    host = format_url_host(host)
    return ClusterAccess(
        server=f"https://{host}:{port}",
        namespace=(folder / "namespace").read_text().strip(),
        authority=(folder / "ca.crt").read_bytes(),
        token_file=str(folder / "token"),
    )


def _read_server(cluster: Object, path: str, *, uses_tls: bool) -> str:
    """The URL of the server. As in kubectl, an address without a scheme uses HTTPS if there are TLS settings."""
    server = _read_text(cluster, "server", path).strip().rstrip("/")
    server = server if "://" in server else f"{'https' if uses_tls else 'http'}://{server}"
    with suppress(ValueError):
        parts = urlsplit(server)
        if parts.scheme in ("http", "https") and parts.hostname and parts.port != 0:
            return server
    raise KubeconfigError(path, "a URL such as https://127.0.0.1:6443 as server", repr(cluster["server"]))


def _add_plugin(
    access: ClusterAccess, cluster: Object, user: Object, path: str, environment: Mapping[str, str]
) -> ClusterAccess:
    """Add the user's credential plugin. As in kubectl, credentials in the kubeconfig take precedence over it."""
    if not user.get("exec") or access.token or access.token_file or access.user or access.certificate:
        return access
    from orchestrator.client.kubeconfig.plugin import CredentialPlugin

    cluster_info = {
        "server": access.server,
        "tls-server-name": access.server_name,
        "insecure-skip-tls-verify": access.insecure,
        "certificate-authority-data": base64.b64encode(access.authority).decode(),
        "proxy-url": cluster.get("proxy-url"),
        "config": _find_extension(cluster, PLUGIN_EXTENSION, path),
    }
    cluster_info = {name: value for name, value in cluster_info.items() if value}
    return msgspec.structs.replace(access, plugin=CredentialPlugin(user["exec"], cluster_info, path, environment))


def _read_provider_token(user: Object, path: str) -> str:
    """The ID token of the deprecated ``auth-provider``, which is used but not refreshed."""
    provider = expect_type(user.get("auth-provider"), dict, "auth-provider", path)
    token = _read_text(expect_type(provider.get("config"), dict, "auth-provider.config", path), "id-token", path)
    if provider and not token:
        raise KubeconfigError(path, "a credential plugin (exec)", f"the auth-provider {provider.get('name')!r}")
    return token


def _read_impersonation(user: Object, path: str) -> tuple[tuple[str, str], ...]:
    headers = [("User", _read_text(user, "as", path)), ("Uid", _read_text(user, "as-uid", path))]
    headers += [("Group", group) for group in expect_type(user.get("as-groups"), list, "as-groups", path)]
    for key, values in expect_type(user.get("as-user-extra"), dict, "as-user-extra", path).items():
        name = f"Extra-{quote(str(key), safe='')}"
        headers += [(name, value) for value in expect_type(values, list, f"as-user-extra.{key}", path)]
    return tuple((f"Impersonate-{name}", str(value)) for name, value in headers if value)


def _find_named_entry(document: Object, section: str, name: str, path: str) -> Object:
    field = section.removesuffix("s")
    for entry in document.get(section) or ():
        if entry.get("name") == name:
            values: Object = entry.get(field) or {}
            return values
    raise KubeconfigError(path, f"a {field} named {name!r}", _format_names(document, section))


def _format_names(document: Object, section: str) -> str:
    return ", ".join(entry.get("name", "") for entry in document.get(section) or ()) or "none"


def _find_extension(cluster: Object, name: str, path: str) -> Any:
    for entry in expect_type(cluster.get("extensions"), list, "extensions", path):
        if isinstance(entry, dict) and entry.get("name") == name:
            return entry.get("extension")
    return None


def _read_other_servers(cluster: Object, path: str) -> tuple[str, ...]:
    """The other API servers, from Podium's kubeconfig extension; kubectl uses one server and ignores extensions."""
    servers = _find_extension(cluster, SERVERS_EXTENSION, path) or []
    if not isinstance(servers, list) or not all(isinstance(server, str) for server in servers):
        raise KubeconfigError(path, f"a list of servers in the extension {SERVERS_EXTENSION}", repr(servers))
    others = dict.fromkeys(server.rstrip("/") for server in servers)
    others.pop(_read_text(cluster, "server", path).rstrip("/"), None)
    return tuple(others)


def _read_text(section: Object, name: str, path: str) -> str:
    text: str = expect_type(section.get(name), str, name, path)
    return text


def _read_inline_or_file(section: Object, name: str, path: str) -> bytes:
    if inline := _read_text(section, f"{name}-data", path):
        try:
            return base64.b64decode("".join(inline.split()), validate=True)
        except ValueError as failure:
            raise KubeconfigError(path, f"base64 in {name}-data", str(failure)) from failure
    if not (file_name := _read_text(section, name, path)):
        return b""
    try:
        return (Path(path).parent / file_name).read_bytes()
    except OSError as failure:
        raise KubeconfigError(path, f"a readable {name}", f"{file_name}: {failure.strerror}") from failure
