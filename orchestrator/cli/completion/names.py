"""Completes the names of clusters, contexts, resource types, objects and containers. A failure gives no completions."""

import argparse
import os
import time
from collections.abc import Callable
from pathlib import Path

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import access, discovery, pods
from orchestrator.cli.remote.arguments import select_one_object
from orchestrator.cli.remote.connection import ApiConnection
from orchestrator.cli.remote.impersonation import apply_impersonation
from orchestrator.cli.remote.session import CommandSession, choose_namespace
from orchestrator.client.errors import KubeconfigError
from orchestrator.client.kubeconfig.files import merge_kubeconfigs
from orchestrator.daemon import named_clusters

TIMEOUT_SECONDS = 3.0
"""How long an unreachable cluster may block the user's shell."""
METADATA_ONLY = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io,application/json"
DEFAULT_TYPES = {
    **dict.fromkeys(("logs", "exec", "attach", "port-forward"), "pods"),
    **dict.fromkeys(("cordon", "uncordon", "drain", "taint"), "nodes"),
}
"""The commands that take a name without a type."""
Completer = Callable[[str, argparse.Namespace], list[str]]


def complete_contexts(prefix: str, options: argparse.Namespace) -> list[str]:
    files = access.list_kubeconfig_candidates(_get_option(options, "kubeconfig"), os.environ, Path.home())
    return [entry["name"] for entry in merge_kubeconfigs([file for file in files if file.exists()])["contexts"]]


def complete_clusters(prefix: str, options: argparse.Namespace) -> list[str]:
    return list(named_clusters.list_clusters())


def complete_namespaces(prefix: str, options: argparse.Namespace) -> list[str]:
    return _list_names(_open_session(options), "namespaces")


def complete_objects(prefix: str, options: argparse.Namespace) -> list[str]:
    """Complete a type, a name after a type, or ``type/name``."""
    session, words = _open_session(options), _list_object_words(options)
    if "/" in prefix:
        type_name = prefix.partition("/")[0]
        return [f"{type_name}/{name}" for name in _list_names(session, type_name)]
    if options.command in DEFAULT_TYPES:
        return _list_names(session, DEFAULT_TYPES[options.command])
    if words and "/" not in words[0]:
        return [name for name in _list_names(session, words[0]) if name not in words[1:]]
    earlier_types = prefix[: prefix.rfind(",") + 1]
    resources = session.discovery.list_resources()
    return sorted({earlier_types + resource.resource for resource in resources if "get" in resource.verbs})


def complete_containers(prefix: str, options: argparse.Namespace) -> list[str]:
    session = _open_session(options)
    resource, name = select_one_object(session, _list_object_words(options)[:1], default="pods")
    return pods.list_container_names(pods.select_pod(session, resource, name))


def _list_object_words(options: argparse.Namespace) -> list[str]:
    words = getattr(options, "what", None) or getattr(options, "words", None) or []
    return [words] if isinstance(words, str) else list(words)


def _list_names(session: CommandSession, type_name: str) -> list[str]:
    path = session.find_resource(type_name).build_path(session.namespace)
    return [item["metadata"]["name"] for item in session.connection.get(path, accept=METADATA_ONLY).get("items") or ()]


def _get_option(options: argparse.Namespace, name: str) -> str | None:
    """An option that stands after or before the command."""
    return getattr(options, name, None) or getattr(options, f"leading_{name}", None)


def _open_session(options: argparse.Namespace) -> CommandSession:
    path, context = _get_option(options, "kubeconfig"), _get_option(options, "context")
    cluster_access = apply_impersonation(access.load_access(path, context, os.environ, Path.home()), options)
    connection = ApiConnection(cluster_access, TIMEOUT_SECONDS)
    api_discovery = discovery.Discovery(connection, discovery.get_cache_directory(), time.time())
    namespace = _get_option(options, "namespace") or choose_namespace(options, connection.access.namespace)
    return CommandSession(connection, api_discovery, namespace, time.time())


def _adapt_to_argcomplete(completer: Completer) -> Callable[..., list[str]]:
    def complete(prefix: str, parsed_args: argparse.Namespace, **_: object) -> list[str]:
        try:
            return completer(prefix, parsed_args)
        except CommandError, KubeconfigError, OSError:
            return []

    return complete


COMPLETERS = {
    "cluster": _adapt_to_argcomplete(complete_clusters),
    "context": _adapt_to_argcomplete(complete_contexts),
    "namespace": _adapt_to_argcomplete(complete_namespaces),
    "container": _adapt_to_argcomplete(complete_containers),
    **dict.fromkeys(("what", "words"), _adapt_to_argcomplete(complete_objects)),
}
"""The completer of each argument, by the argument's ``dest``."""
