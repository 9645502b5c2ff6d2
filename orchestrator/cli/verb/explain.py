"""``podium explain``: describe the fields of a kind, from the server's OpenAPI document."""

import argparse
import textwrap
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.openapi import fetch_schemas, find_kind_schema
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import CommandSession

Object = dict[str, Any]
WIDTH = 80


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", help="pod · pod.spec.containers · deployments.spec.strategy")
    parser.add_argument(
        "--api-version", default="", metavar="GROUP/VERSION", help="describe this version (default: the preferred one)"
    )
    parser.add_argument("-R", "--recursive", action="store_true", help="list all nested fields with name and type only")
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
        resource, path = parse_field_path(session, options.what, options.api_version)
        schemas = fetch_schemas(session, resource)
    print("\n".join(format_explanation(schemas, resource, path, recursive=options.recursive)))
    return 0


def parse_field_path(session: CommandSession, text: str, api_version: str) -> tuple[DiscoveredResource, list[str]]:
    """Split ``pod.spec.x`` into resource and field path. A group may follow the resource: ``deployments.apps.spec``."""
    name, *path = text.split(".")
    resource = session.find_resource(name)
    group = resource.group.split(".") if resource.group else []
    if group and path[: len(group)] == group:
        path = path[len(group) :]
    if api_version:
        return session.discovery.find_kind(api_version, resource.kind), path
    return resource, path


def format_explanation(schemas: Object, resource: DiscoveredResource, path: list[str], *, recursive: bool) -> list[str]:
    """The output lines. Raises ``CommandError`` for an unknown field, with the fields that exist."""
    schema = find_kind_schema(schemas, resource)
    description = schema.get("description", "")
    field_type = ""
    current_path = resource.kind
    for name in path:
        properties = resolve_element_schema(schemas, schema).get("properties") or {}
        if name not in properties:
            field_names = ", ".join(sorted(properties)) or "no fields"
            raise CommandError(f"{current_path} has no field {name!r}; it has {field_names}")
        schema = properties[name]
        field_type = format_type_name(schemas, schema)
        description = schema.get("description") or resolve_element_schema(schemas, schema).get("description", "")
        current_path = f"{current_path}.{name}"
    head = [f"GROUP:      {resource.group}"] if resource.group else []
    lines = [*head, f"KIND:       {resource.kind}", f"VERSION:    {resource.version}", ""]
    if path:
        lines += [f"FIELD: {path[-1]} <{field_type}>", ""]
    lines += ["DESCRIPTION:", *wrap_paragraph(description, 4)]
    fields = resolve_element_schema(schemas, schema)
    if fields.get("properties"):
        lines += ["", "FIELDS:", *format_fields(schemas, fields, 2, recursive=recursive, seen=())]
    if enum := schema.get("enum"):
        lines += ["", f"ENUM: {', '.join(str(value) for value in enum)}"]
    return lines


def resolve_schema(schemas: Object, schema: Object) -> Object:
    """Resolve ``$ref`` and a single ``allOf``. Keywords beside ``allOf`` override the referenced schema."""
    if "$ref" in schema:
        referenced: Object = schemas.get(schema["$ref"].rsplit("/", 1)[-1], {})
        return resolve_schema(schemas, referenced)
    if "properties" not in schema and len(schema.get("allOf") or ()) == 1:
        overrides = {key: value for key, value in schema.items() if key != "allOf"}
        return {**resolve_schema(schemas, schema["allOf"][0]), **overrides}
    return schema


def resolve_element_schema(schemas: Object, schema: Object) -> Object:
    """The schema that holds the fields: that of the items for an array, of the values for a map."""
    target = resolve_schema(schemas, schema)
    if target.get("type") == "array" and "items" in target:
        return resolve_element_schema(schemas, target["items"])
    if isinstance(target.get("additionalProperties"), dict) and not target.get("properties"):
        return resolve_element_schema(schemas, target["additionalProperties"])
    return target


def format_type_name(schemas: Object, schema: Object) -> str:
    """The type in Go's notation: ``[]Container``, ``map[string]string``, ``integer``."""
    reference = schema.get("$ref") or next((part.get("$ref", "") for part in schema.get("allOf") or ()), "")
    target = resolve_schema(schemas, schema)
    kind = target.get("type", "")
    if kind == "array":
        return f"[]{format_type_name(schemas, target.get('items') or {})}"
    if kind == "object" or not kind:
        values = target.get("additionalProperties")
        if isinstance(values, dict) and not target.get("properties"):
            return f"map[string]{format_type_name(schemas, values)}"
        return reference.rsplit(".", 1)[-1] if reference else "Object"
    return str(kind)


def format_fields(schemas: Object, schema: Object, indent: int, *, recursive: bool, seen: tuple[int, ...]) -> list[str]:
    required = set(schema.get("required") or ())
    lines: list[str] = []
    for name, field in sorted((schema.get("properties") or {}).items()):
        required_marker = " -required-" if name in required else ""
        lines.append(f"{' ' * indent}{name}\t<{format_type_name(schemas, field)}>{required_marker}")
        child = resolve_element_schema(schemas, field)
        if recursive:
            # ``child`` may be a copy, but its properties are those of the schema that refers to itself.
            if (properties := child.get("properties")) and id(properties) not in seen:
                child_seen = (*seen, id(properties))
                lines += format_fields(schemas, child, indent + 2, recursive=True, seen=child_seen)
            continue
        lines += wrap_paragraph(
            field.get("description") or resolve_schema(schemas, field).get("description", ""), indent + 2
        )
        lines.append("")
    return lines


def wrap_paragraph(text: str, indent: int) -> list[str]:
    space = " " * indent
    return textwrap.wrap(text or "<empty>", WIDTH, initial_indent=space, subsequent_indent=space)
