"""``podium describe``: show objects in detail, with their events and related objects."""

import argparse
import sys
from typing import Any

from orchestrator.apimachinery.field_selectors import escape_field_value
from orchestrator.apimachinery.selectors import format_selector
from orchestrator.cli.describe import generic, node, pod, service, workload
from orchestrator.cli.parsing import add_enabled_switch
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.selection import SelectedObject, add_selection_arguments
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.verb.visiting import visit_selection

Object = dict[str, Any]


def arguments(parser: argparse.ArgumentParser) -> None:
    add_selection_arguments(parser, "-l -f", "pod web-1 · deploy/web · nodes · pods -l app=web")
    add_enabled_switch(parser, "--show-events", text="include the object's events")
    sessions.add_point_in_time_argument(parser)
    sessions.add_cluster_arguments(parser, every_namespace=True)


def run(options: argparse.Namespace) -> int:
    separator: list[str] = []

    def describe_object(target: SelectedObject, options: argparse.Namespace) -> None:
        print(*separator, *fetch_and_describe(target.session, target.resource, target.fetch(), options), sep="\n")
        separator[:] = ["", ""]

    return visit_selection(options, options.what, describe_object, bare_type=True)


def fetch_and_describe(
    session: CommandSession, resource: DiscoveredResource, obj: Object, options: argparse.Namespace
) -> list[str]:
    events = fetch_events(session, obj) if options.show_events == "true" else []
    obj = {"apiVersion": resource.api_version, "kind": resource.kind, **obj}
    try:
        return describe_with_related_objects(session, resource, obj, events)
    except ApiError as error:
        if error.code != 403:
            raise
        print(f"warning: only the object's own fields are shown: {error}", file=sys.stderr)
        return generic.describe_object(obj, events, session.now)


def describe_with_related_objects(
    session: CommandSession, resource: DiscoveredResource, obj: Object, events: list[Object]
) -> list[str]:
    kind = resource.kind if resource.group in ("", "apps", "batch") else ""
    if kind == "Pod":
        return pod.describe_pod(obj, events, session.now)
    if kind == "Node":
        pods = session.list(session.find_resource("pods"), "", fields=f"spec.nodeName={obj['metadata']['name']}")
        return node.describe_node(obj, fetch_node_lease(session, obj), pods, events, session.now)
    if kind == "Service":
        labels = f"kubernetes.io/service-name={obj['metadata']['name']}"
        slices = session.list(session.find_resource("endpointslices"), obj["metadata"]["namespace"], labels=labels)
        return service.describe_service(obj, slices, events, session.now)
    if kind in workload.WORKLOAD_KINDS:
        return workload.describe_workload(obj, fetch_owned_objects(session, obj), events, session.now)
    return generic.describe_object(obj, events, session.now)


def fetch_events(session: CommandSession, obj: Object) -> list[Object]:
    metadata = obj["metadata"]
    uid = metadata["uid"] if obj.get("kind") != "Node" else metadata["name"]
    # The events of a mirror pod have the uid of its static pod.
    uid = (metadata.get("annotations") or {}).get("kubernetes.io/config.mirror", uid)
    fields = f"involvedObject.name={escape_field_value(metadata['name'])}"
    try:
        events = session.list(session.find_resource("events"), metadata.get("namespace", ""), fields=fields)
    except ApiError as error:
        print(f"warning: the events are left out: {error}", file=sys.stderr)
        return []
    return [event for event in events if (event.get("involvedObject") or {}).get("uid") in (uid, metadata["uid"])]


def fetch_node_lease(session: CommandSession, obj: Object) -> Object | None:
    try:
        return session.get(session.find_resource("leases"), obj["metadata"]["name"], "kube-node-lease")
    except ApiError as error:
        if error.code != 404:
            print(f"warning: the lease is left out: {error}", file=sys.stderr)
        return None


def fetch_owned_objects(session: CommandSession, obj: Object) -> list[Object]:
    resource = session.find_resource("replicasets.apps" if obj["kind"] == "Deployment" else "pods")
    selector = obj["spec"].get("selector") or {}
    labels = format_selector({"matchLabels": selector} if obj["kind"] == "ReplicationController" else selector)
    candidates = session.list(resource, obj["metadata"]["namespace"], labels=labels)
    uid = obj["metadata"]["uid"]
    return [
        entry
        for entry in candidates
        if any(owner["uid"] == uid for owner in entry["metadata"].get("ownerReferences") or ())
    ]
