"""The objects that a verb's arguments select: by names, by selectors, or by manifests.

Every verb selects through this module, so an argument that narrows the selection has the same effect everywhere.
"""

import argparse
import sys
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any

import msgspec

from orchestrator.apimachinery.selectors import SelectorError, parse_label_selector
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.arguments import parse_selections
from orchestrator.cli.remote.connection import MERGE, ApiError
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import FIELD_MANAGER, CommandSession

if TYPE_CHECKING:
    from orchestrator.api.files.manifests import Manifest

Object = dict[str, Any]
VERBS_THAT_IGNORE_ALL = {"names": ("annotate", "label", "scale", "set", "wait"), "a selector": ("scale", "wait")}
"""The verbs with which kubectl accepts ``--all`` beside names or a selector. The latter then select the objects."""
FLAGS: dict[str, dict[str, Any]] = {
    "-l --selector": {"dest": "label_selector", "metavar": "LABELS", "help": "only objects with these labels: app=web"},
    "--field-selector": {"metavar": "FIELDS", "help": "only objects with these fields: status.phase=Running"},
    "--all": {"action": "store_true", "help": "every object of the type in the namespace"},
    "-f --filename": {"action": "append", "metavar": "FILE", "help": "the objects of a file, folder, URL or - (stdin)"},
    "-R --recursive": {"action": "store_true", "help": "with -f: include subfolders"},
    "-k --kustomize": {"metavar": "DIR", "help": "like -f, with the output of a kustomization"},
}


def add_selection_arguments(parser: argparse.ArgumentParser, flags: str, examples: str = "") -> None:
    """Declare some of ``FLAGS``, such as ``"-l -f"``; ``-f`` brings ``-R`` and ``-k``. ``examples`` show the names."""
    parser.set_defaults(label_selector=None, field_selector=None, all=False, filename=None, kustomize=None)
    if examples:
        parser.add_argument("what", nargs="*", help=examples)
    wanted = flags.split() + (["-R", "-k"] if "-f" in flags.split() else [])
    parser.set_defaults(selection_flags=[flag for flag in ("-l", "--all", "-f") if flag in wanted])
    for names, settings in FLAGS.items():
        if names.split()[0] in wanted:
            parser.add_argument(*names.split(), **settings)


def has_manifests(options: argparse.Namespace) -> bool:
    return bool(options.filename or options.kustomize)


class Collection(msgspec.Struct, frozen=True):
    """All objects of a resource that match the selectors."""

    resource: DiscoveredResource
    labels: str
    fields: str


class SelectedObject(msgspec.Struct, frozen=True):
    """One selected object, which need not exist."""

    session: CommandSession
    resource: DiscoveredResource
    namespace: str
    name: str
    listed: Object | None = None
    manifest: Manifest | None = None

    @property
    def title(self) -> str:
        return self.resource.format_name(self.name)

    def build_path(self, subresource: str = "") -> str:
        return self.resource.build_path(self.namespace, self.name, subresource)

    def fetch(self, subresource: str = "") -> Object:
        return self.session.connection.get(self.build_path(subresource))

    def watch(self, seconds: float, uid: str = "") -> Iterator[Object | None]:
        """The object now and after each change, as ``watch_object`` yields it."""
        from orchestrator.cli.remote.watching import watch_object

        return watch_object(self.session, self.resource, self.namespace, self.name, seconds, uid=uid)

    def find(self) -> Object | None:
        try:
            return self.fetch()
        except ApiError as error:
            if error.code != 404:
                raise
            return None

    def patch(self, body: Any, content: str = MERGE, subresource: str = "") -> Object:
        """The patched object. A dry run changes nothing."""
        if self.session.dry_run == "client":
            from orchestrator.cli.remote.local_patch import patch_locally

            return patch_locally(self.fetch(subresource), body, content)
        query = {"fieldManager": FIELD_MANAGER, "dryRun": self.session.dry_run_parameter}
        return self.session.connection.request("PATCH", self.build_path(subresource), query, body, content=content)[1]

    def replace(self, obj: Object, subresource: str = "") -> Object:
        """The replaced object. A dry run changes nothing."""
        if self.session.dry_run == "client":
            return obj
        query = {"fieldManager": FIELD_MANAGER, "fieldValidation": "Strict", "dryRun": self.session.dry_run_parameter}
        return self.session.connection.request("PUT", self.build_path(subresource), query, obj)[1]


def select_objects(
    session: CommandSession, options: argparse.Namespace, words: Sequence[str], *, bare_type: bool = False
) -> Iterator[SelectedObject]:
    """Yield each selected object. With ``bare_type``, a type without names or selectors selects all its objects.

    Raises ``CommandError`` before the first object if the arguments contradict each other. The failure of one type or
    one manifest is reported to the session, and the other objects follow.
    """
    for entry in iter_requested(session, options, words, bare_type=bare_type):
        with session.continue_after_failure():
            if isinstance(entry, Collection):
                for item in session.list(entry.resource, labels=entry.labels, fields=entry.fields):
                    namespace, name = session.resolve_namespace(entry.resource, item), item["metadata"]["name"]
                    yield SelectedObject(session, entry.resource, namespace, name, listed=item)
            else:
                yield entry


def iter_requested(
    session: CommandSession, options: argparse.Namespace, words: Sequence[str], *, bare_type: bool = False
) -> Iterator[Collection | SelectedObject]:
    """Like ``select_objects``, but without listing a collection."""
    labels, fields = (options.label_selector or "").strip(), (options.field_selector or "").strip()
    if has_manifests(options):
        if words or fields:
            raise CommandError("-f and -k cannot be combined with types, names or --field-selector", code=2)
        yield from iter_manifest_objects(session, options, labels)
        return
    selections = parse_selections(session, words)
    narrowed_by = "names" if selections[0].names else "a selector" if labels or fields else ""
    if options.all and narrowed_by and options.command not in VERBS_THAT_IGNORE_ALL[narrowed_by]:
        raise CommandError(f"--all cannot be combined with {narrowed_by}; give only one of them", code=2)
    if not selections[0].names:
        if not (labels or fields or options.all or bare_type):
            ways = " or ".join(["names", *options.selection_flags])
            raise CommandError(f"which {selections[0].resource.resource}? give {ways}", code=2)
        yield from (Collection(selection.resource, labels, fields) for selection in selections)
        return
    if labels or fields:
        raise CommandError("names cannot be combined with -l or --field-selector; give only one of them", code=2)
    if not session.namespace and any(selection.resource.namespaced for selection in selections):
        raise CommandError("names cannot be combined with -A; give -n NAMESPACE instead", code=2)
    for resource, names in ((selection.resource, selection.names) for selection in selections):
        yield from (SelectedObject(session, resource, session.resolve_namespace(resource), name) for name in names)


def iter_manifest_objects(
    session: CommandSession, options: argparse.Namespace, labels: str
) -> Iterator[SelectedObject]:
    """A kind is looked up only when its turn has come, because an earlier manifest may define the kind."""
    from orchestrator.cli.remote import manifests

    for manifest in [entry for entry in manifests.read_selected_manifests(options) if has_labels(entry.object, labels)]:
        obj = manifest.object
        with session.continue_after_failure(), manifests.locate_errors(manifest):
            resource = session.discovery.find_kind(obj["apiVersion"], obj["kind"])
            namespace, name = session.resolve_namespace(resource, obj), obj["metadata"].get("name") or ""
            if resource.namespaced and options.namespace and namespace != options.namespace:
                problem = f"{resource.format_name(name)} has the namespace {namespace}, but -n is {options.namespace}"
                raise CommandError(f"{problem}; leave out -n, or change the manifest")
            yield SelectedObject(session, resource, namespace, name, manifest=manifest)


def select_all_or_fail(
    session: CommandSession, options: argparse.Namespace, words: Sequence[str]
) -> list[SelectedObject]:
    """Like ``select_objects``, for the verbs that change nothing if an object is missing. Raises ``CommandError``."""
    session.stops_at_failure = True
    targets = list(select_objects(session, options, words))
    session.stops_at_failure = False
    for target in targets:
        if not target.listed:
            target.fetch()
    if not targets:
        print("No resources found", file=sys.stderr)
    return targets


def has_labels(obj: Object, selector: str) -> bool:
    labels = obj["metadata"].get("labels")
    try:
        return parse_label_selector(selector).matches(labels if isinstance(labels, dict) else None)
    except SelectorError as error:
        raise CommandError(f"-l: {error}") from error


def add_namespace(obj: Object, namespace: str) -> Object:
    """``obj`` with the namespace, if there is one, so that a printed manifest can be applied without ``-n``."""
    return {**obj, "metadata": {**obj["metadata"], "namespace": namespace}} if namespace else obj
