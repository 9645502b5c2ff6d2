"""Finds the objects that an earlier release stored and that Kubernetes would refuse."""

from collections.abc import Iterator

from orchestrator.api.ratcheting import list_tolerated_errors
from orchestrator.api.rules import find_rules
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.encoded import Object
from orchestrator.cli.doctor.findings import Finding, report_warning
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import ApiConnection
from orchestrator.cli.remote.discovery import fetch_resources

PAGE_SIZE = 500
UNCHECKED_KINDS = ("Event", "Endpoints")
"""No ratcheted rule applies to these kinds. Events are numerous, and a read of Endpoints would count as a use of that
deprecated API in the cluster's metrics."""
REMEDY = "correct the object and its manifest; the object keeps working, but cannot be created again"


def check_objects(connection: ApiConnection) -> Iterator[Finding]:
    """One warning for each invalid object, unless the object's owner is invalid too."""
    try:
        invalid_objects = list(_find_invalid_objects(connection))
    except CommandError as error:
        yield report_warning("objects", f"they were not checked: {error}", "run this command again")
        return
    invalid_uids = {metadata["uid"] for metadata, _ in invalid_objects}
    for metadata, finding in invalid_objects:
        if not any(owner["uid"] in invalid_uids for owner in metadata.get("ownerReferences") or ()):
            yield finding


def _find_invalid_objects(connection: ApiConnection) -> Iterator[tuple[Object, Finding]]:
    builtin_kinds = {(resource.group, resource.kind) for resource in load_schema().resources}
    for resource in fetch_resources(connection):
        is_stored = resource.preferred and "watch" in resource.verbs
        if not is_stored or resource.kind in UNCHECKED_KINDS or (resource.group, resource.kind) not in builtin_kinds:
            continue
        rules = find_rules(resource.group, resource.kind)
        path = f"/{'apis' if resource.group else 'api'}/{resource.api_version}/{resource.resource}"
        for item in _list_items(connection, path):
            if errors := list_tolerated_errors(
                rules, item | {"apiVersion": resource.api_version, "kind": resource.kind}
            ):
                metadata = item["metadata"]
                place = f" in {metadata['namespace']}" if resource.namespaced else ""
                subject = f"{resource.kind.lower()}/{metadata['name']}{place}"
                yield metadata, report_warning(subject, f"Kubernetes would refuse it: {errors[0]}", REMEDY)


def _list_items(connection: ApiConnection, path: str) -> Iterator[Object]:
    query = {"limit": str(PAGE_SIZE)}
    while True:
        page = connection.get(path, query)
        yield from page.get("items") or ()
        if not (token := page["metadata"].get("continue")):
            return
        query["continue"] = token
