"""One run of a verb: connection, discovery, namespace, and the common requests."""

import argparse
import os
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from orchestrator.cli.clusters.arguments import add_cluster_name_argument
from orchestrator.cli.errors import CommandError, print_error
from orchestrator.cli.remote import access, discovery
from orchestrator.cli.remote.connection import JSON, REQUEST_SECONDS, ApiConnection, Query, ServerUnreachable
from orchestrator.cli.remote.durations import POINT_IN_TIME_EXAMPLES, WEEK_SECONDS, parse_duration_argument
from orchestrator.cli.remote.impersonation import add_impersonation_arguments, apply_impersonation
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.daemon import named_clusters

Object = dict[str, Any]
FIELD_MANAGER = "podium"
"""The default field manager of writes."""
PAGE_SIZE = 500
"""Maximum number of objects per page of a list."""


def add_cluster_arguments(parser: argparse.ArgumentParser, *, every_namespace: bool = False) -> None:
    """Declare the options that select cluster, namespace and user."""
    group = parser.add_argument_group("which cluster")
    group.add_argument("--kubeconfig", metavar="FILE", help="use this file instead of $KUBECONFIG or ~/.kube/config")
    group.add_argument("--context", metavar="NAME", help="a context of the kubeconfig (default: its current one)")
    add_cluster_name_argument(group)
    group.add_argument("-n", "--namespace", metavar="NAME", help="default: the namespace of the context")
    if every_namespace:
        group.add_argument("-A", "--all-namespaces", action="store_true", help="select objects in all namespaces")
    group.add_argument(
        "--request-timeout",
        type=parse_duration_argument,
        metavar="DURATION",
        help="how long to wait for each response (default 1m; 0: no limit)",
    )
    add_impersonation_arguments(parser)
    parser.set_defaults(has_kubectl_flags=True)


def open_connection(options: argparse.Namespace, default_seconds: float = REQUEST_SECONDS) -> ApiConnection:
    """The connection that the options of ``add_cluster_arguments`` select."""
    cluster_access = access.load_access(options.kubeconfig, options.context, os.environ, Path.home())
    seconds = getattr(options, "request_timeout", None)
    timeout = default_seconds if seconds is None else seconds or WEEK_SECONDS
    connection = ApiConnection(apply_impersonation(cluster_access, options), timeout)
    connection.first_response_seconds = seconds
    return connection


def add_point_in_time_argument(
    parser: argparse.ArgumentParser, name: str = "--at", text: str = "read what was then"
) -> None:
    """Declare an option that selects an earlier point in time. ``CommandSession.from_options`` uses ``--at``."""
    parser.add_argument(name, metavar="REVISION|TIME", help=f"{text}: {POINT_IN_TIME_EXAMPLES}")


def choose_namespace(options: argparse.Namespace, context_namespace: str) -> str:
    """The namespace of a command without ``-n``.

    ``--cluster`` reads the kubeconfig in the data directory, but users set the namespace in kubectl's own files.
    """
    if not getattr(options, "cluster", None) or getattr(options, "context", None):
        return context_namespace
    from orchestrator.daemon.kubeconfig_files import find_user_namespace

    return find_user_namespace(named_clusters.get_data_dir(options.cluster), os.environ) or context_namespace


def may_list_all_pods(connection: ApiConnection) -> bool:
    """Whether a view of the whole cluster is useful to the user. If the server does not say, the result is true."""
    review = {"spec": {"resourceAttributes": {"verb": "list", "resource": "pods"}}}
    try:
        _, result = connection.request("POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", body=review)
    except CommandError:
        return True
    return bool(result["status"].get("allowed"))


class CommandSession:
    """The state of one run of a verb. ``namespace`` is "" for all namespaces. At the end of its ``with`` block the
    session prints the server's warnings."""

    def __init__(
        self, connection: ApiConnection, api_discovery: discovery.Discovery, namespace: str, now: float
    ) -> None:
        self.connection = connection
        self.discovery = api_discovery
        self.namespace = namespace
        self.own_namespace = namespace or connection.access.namespace
        """The namespace for new objects and for objects selected by name."""
        self.now = now
        self.cluster_options: list[str] = []
        """The options with which a suggested command reaches the same cluster. It names its own namespace."""
        self.dry_run = "none"
        self.exit_code = 0
        self.stops_at_failure = False
        """Set by a verb whose result would be wrong without one of its objects."""

    @classmethod
    def from_options(cls, options: argparse.Namespace) -> CommandSession:
        connection, now = open_connection(options), time.time()
        namespace = options.namespace or choose_namespace(options, connection.access.namespace)
        if getattr(options, "all_namespaces", False):
            namespace = ""
        api_discovery = discovery.Discovery(connection, discovery.get_cache_directory(), now)
        if getattr(options, "at", None):
            from orchestrator.cli.remote import point_in_time

            now = point_in_time.pin_connection_to_time(connection, options.at)
        session = cls(connection, api_discovery, namespace, now)
        session.dry_run = getattr(options, "dry_run", "none")
        for name in ("kubeconfig", "context", "cluster"):
            session.cluster_options += [f"--{name}={value}"] if (value := getattr(options, name, None)) else []
        if choose_namespace(options, connection.access.namespace) != "default":
            session.cluster_options.append("--namespace=default")  # Advice names only other namespaces.
        return session

    def __enter__(self) -> CommandSession:
        return self

    def __exit__(self, *_: object) -> None:
        for warning in self.connection.warnings:
            print(f"warning: {warning}", file=sys.stderr)
        self.connection.close()

    @property
    def dry_run_parameter(self) -> str:
        return "" if self.dry_run == "none" else "All"

    @contextmanager
    def continue_after_failure(self) -> Iterator[None]:
        """Print the error of one object and set ``exit_code``. An error that every object would have ends the verb."""
        try:
            yield
        except CommandError as error:
            if self.stops_at_failure or error.exit_code != 1 or isinstance(error, ServerUnreachable):
                raise
            self.exit_code = print_error(str(error))

    def resolve_namespace(self, resource: DiscoveredResource, obj: Object | None = None) -> str:
        """The namespace of an object: from its metadata if set, else the session's; "" for cluster-scoped resources."""
        if not resource.namespaced:
            return ""
        return ((obj or {}).get("metadata") or {}).get("namespace") or self.own_namespace

    def get(self, resource: DiscoveredResource, name: str, namespace: str | None = None) -> Object:
        return self.connection.get(resource.build_path(self._choose_request_namespace(resource, namespace), name))

    def list(
        self, resource: DiscoveredResource, namespace: str | None = None, *, labels: str = "", fields: str = ""
    ) -> list[Object]:
        """All objects of all pages, with apiVersion and kind set."""
        path = resource.build_path(self.namespace if namespace is None else namespace)
        return [
            {"apiVersion": resource.api_version, "kind": resource.kind, **item}
            for page in self.iter_pages(path, {"labelSelector": labels, "fieldSelector": fields})
            for item in page.get("items") or ()
        ]

    def iter_pages(self, path: str, query: Query, accept: str = JSON) -> Iterator[Object]:
        token = ""
        while True:
            page = self.connection.get(path, {**query, "limit": PAGE_SIZE, "continue": token}, accept=accept)
            yield page
            token = (page.get("metadata") or {}).get("continue") or ""
            if not token:
                return

    def create(self, resource: DiscoveredResource, obj: Object) -> Object:
        """The created object. A dry run creates nothing."""
        if self.dry_run == "client":
            return obj
        query = {"fieldManager": FIELD_MANAGER, "fieldValidation": "Strict", "dryRun": self.dry_run_parameter}
        path = resource.build_path(self.resolve_namespace(resource, obj))
        created: Object = self.connection.request("POST", path, query, obj)[1]
        if self.dry_run == "none":
            self.discovery.record_write(created)
        return created

    def find_resource(self, name: str) -> DiscoveredResource:
        return self.discovery.find_resource(name)

    def _choose_request_namespace(self, resource: DiscoveredResource, namespace: str | None) -> str:
        if not resource.namespaced:
            return ""
        return self.own_namespace if namespace is None else namespace
