"""Option ``-o``: prints objects as YAML, JSON, names or by a template."""

import argparse
from base64 import b64decode
from collections.abc import Sequence
from typing import Any

import msgspec

from orchestrator.apimachinery import jsonpath
from orchestrator.cli.errors import CommandError, NeedsKubectl
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.show import custom_columns
from orchestrator.terminal.table import format_table

Object = dict[str, Any]
OUTPUT_FORMATS = "yaml, json, name, wide, jsonpath=TEMPLATE, go-template=TEMPLATE, custom-columns=HEADING:.path,..."
TEMPLATE_FORMATS = ("jsonpath", "custom-columns", "go-template", "template")
KUBECTL_FORMATS = (
    "kyaml",
    "jsonpath-as-json",
    "jsonpath-file",
    "go-template-file",
    "templatefile",
    "custom-columns-file",
)
OUTPUT_COMPLETIONS = ("yaml", "json", "name", "wide", "jsonpath=", "go-template=", "custom-columns=")
ResourceObjects = Sequence[tuple[DiscoveredResource, Object]]


def add_output_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("-o", "--output", metavar="FORM", default="", help=OUTPUT_FORMATS)
    parser.add_argument(
        "--show-managed-fields", action="store_true", help="include metadata.managedFields in yaml and json"
    )


def needs_full_objects(form: str) -> bool:
    """Whether the form needs complete objects instead of the server's table. Raises ``CommandError`` if unknown."""
    head, _, rest = form.partition("=")
    if form in ("", "wide"):
        return False
    if form in ("yaml", "json", "name") or (head in TEMPLATE_FORMATS and rest):
        return True
    message = f"unknown output form {form!r}; there are {OUTPUT_FORMATS}"
    raise NeedsKubectl(message) if head in KUBECTL_FORMATS else CommandError(message, code=2)


def format_objects(
    results: ResourceObjects, form: str, *, single: bool, managed: bool = False, headings: bool = True
) -> list[str]:
    """The texts to print. ``single``: exactly one object was requested, so it is not wrapped in a List."""
    head, _, rest = form.partition("=")
    objects = [obj if managed else strip_managed_fields(obj) for _, obj in results]
    if head == "name":
        return [resource.format_name(obj["metadata"].get("name") or "<unknown>") for resource, obj in results]
    if head == "custom-columns":
        return format_table(custom_columns.build_rows(rest, objects, headings=headings))
    document = objects[0] if single else wrap_in_list(objects)
    if head in ("go-template", "template"):
        return render_go_template(rest, document)
    if head == "jsonpath":
        try:
            rendered = jsonpath.render(rest if "{" in rest else f"{{{rest}}}", document, strict_indexes=True)
        except jsonpath.MissingIndex as error:
            raise CommandError(str(error)) from error
        return [rendered.removesuffix("\n")] if rendered else []
    return [(format_yaml(document) if head == "yaml" else format_json(document)).removesuffix("\n")]


def render_go_template(template: str, document: Object) -> list[str]:
    from orchestrator.apimachinery.gotemplate import Template, TemplateError

    try:
        rendered = Template(template, {"base64decode": _decode_base64}).render(document, max_steps=None)
    except TemplateError as error:
        raise CommandError(f"go-template: {error}", code=2) from error
    return [rendered.removesuffix("\n")] if rendered else []


def _decode_base64(text: str) -> str:
    return b64decode(text).decode(errors="replace")


def wrap_in_list(objects: Sequence[Object]) -> Object:
    return {"apiVersion": "v1", "items": list(objects), "kind": "List", "metadata": {"resourceVersion": ""}}


def strip_managed_fields(obj: Object) -> Object:
    metadata = obj.get("metadata") or {}
    if "managedFields" not in metadata:
        return obj
    return {**obj, "metadata": {key: value for key, value in metadata.items() if key != "managedFields"}}


def format_json(document: Any) -> str:
    return msgspec.json.format(msgspec.json.encode(document), indent=4).decode()


def format_yaml(document: Any) -> str:
    """YAML in kubectl's style: keys in alphabetical order, multi-line strings as block scalars."""
    from orchestrator.api.codec import yamlwriter

    return yamlwriter.format_yaml(document)
