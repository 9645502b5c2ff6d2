"""Loads webhooks and policies from the ``staticManifestsDir`` of an admission plugin (KEP-5793).

Such objects are in force before the first request, and the API can neither show nor change them.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from orchestrator.api.codec.type_check import check_and_prune
from orchestrator.api.files.manifests import parse_manifests
from orchestrator.api.groups.admission_rules import GROUP, STATIC_SUFFIX
from orchestrator.api.ratcheting import suspend_ratcheted_rules
from orchestrator.api.rules import find_rules
from orchestrator.api.schema import load_schema
from orchestrator.api.strategy import no_errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.config_files import list_manifest_files

KINDS_BY_PLUGIN = {
    "MutatingAdmissionWebhook": ("MutatingWebhookConfiguration",),
    "ValidatingAdmissionWebhook": ("ValidatingWebhookConfiguration",),
    "MutatingAdmissionPolicy": ("MutatingAdmissionPolicy", "MutatingAdmissionPolicyBinding"),
    "ValidatingAdmissionPolicy": ("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"),
}


@dataclass(frozen=True, slots=True, eq=False)
class StaticManifests:
    """The valid content of one plugin's directory."""

    plugin: str
    directory: Path
    objects: dict[str, list[Object]]
    """The objects by the plural name of their resource, sorted by name."""


def load_static_manifests(plugin: str, directory: Path) -> StaticManifests:
    """Read all objects of the directory. Raises ValueError, whose message names the file and the cause."""
    objects: dict[str, dict[str, Object]] = {kind: {} for kind in KINDS_BY_PLUGIN[plugin]}
    for path, document in _iter_documents(directory):
        kind, name = document["kind"], document["metadata"].get("name") or ""
        if kind not in objects or document["apiVersion"] != f"{GROUP}/v1":
            expected = f"{' or '.join(objects)} of {GROUP}/v1"
            raise ValueError(f"{path}: expected {expected}, found {kind} of {document['apiVersion']}")
        if name in objects[kind]:
            raise ValueError(f"{path}: {kind} {name} is defined twice")
        try:
            objects[kind][name] = _prepare_object(document)
        except ValueError as error:
            raise ValueError(f"{path}: {kind} {name}: {error}") from error
    for name, binding in objects.get(f"{plugin}Binding", {}).items():
        if (policy := binding["spec"]["policyName"]) not in objects[plugin]:
            raise ValueError(f"{directory}: the binding {name} names the policy {policy}, which no file defines")
    by_plural = {_get_plural(kind): [named[name] for name in sorted(named)] for kind, named in objects.items()}
    return StaticManifests(plugin, directory, by_plural)


def _iter_documents(directory: Path) -> Iterator[tuple[Path, Object]]:
    try:
        for path in list_manifest_files(directory):
            yield from ((path, manifest.object) for manifest in parse_manifests(str(path), path.read_bytes()))
    except OSError as error:
        raise ValueError(f"cannot read {error.filename}: {error.strerror}") from error


def _prepare_object(document: Object) -> Object:
    """The object with its defaults. Raises ValueError if the object is invalid."""
    result = check_and_prune(document, load_schema().type(GROUP, "v1", document["kind"]))
    if decoding_errors := [*result.errors, *result.unknown]:
        raise ValueError(decoding_errors[0])
    obj: Object = result.obj
    rules = replace(find_rules(GROUP, document["kind"]), check_new=no_errors)
    rules.default(obj)
    with suspend_ratcheted_rules():  # A file that an earlier release accepted must not keep the server from starting.
        field_errors = rules.validate(obj)
    if problems := [*map(str, field_errors), *_iter_static_problems(obj)]:
        raise ValueError("; ".join(problems))
    return obj


def _iter_static_problems(obj: Object) -> Iterator[str]:
    """A static object needs the reserved suffix, and must not depend on objects of the API."""
    if not (obj["metadata"].get("name") or "").endswith(STATIC_SUFFIX):
        yield f"the name must end with {STATIC_SUFFIX}"
    for field in ("paramKind", "paramRef"):
        if field in (obj.get("spec") or {}):
            yield f"spec.{field} is not supported in static manifests"
    if any("service" in (webhook.get("clientConfig") or {}) for webhook in obj.get("webhooks") or ()):
        yield "clientConfig.service is not supported in static manifests; use clientConfig.url"


def _get_plural(kind: str) -> str:
    resource = load_schema().kind(GROUP, "v1", kind)
    assert resource is not None
    return resource.plural
