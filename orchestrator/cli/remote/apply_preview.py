"""The dry run of an apply that first has to change the object, as ``ownership`` describes.

A server forgets each dry run, so it cannot try the second request on the result of the first. The command merges the
manifest itself, with the code of Podium's API server, and sends the sum of the changes as one dry run of a patch.
"""

from typing import Any

from orchestrator.api.openapi.custom_types import build_type_from_openapi
from orchestrator.api.schema import Type, load_schema
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.managed_fields import apply as server_side
from orchestrator.apimachinery.patch import json_patch, merge_patch
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import openapi, ownership
from orchestrator.cli.remote.connection import MERGE
from orchestrator.cli.remote.selection import SelectedObject
from orchestrator.cli.remote.session import FIELD_MANAGER

Object = dict[str, Any]


def preview_apply(target: SelectedObject, current: Object, obj: Object, strategy_patch: Object) -> Object:
    """The object after the adoption of kubectl's fields, ``strategy_patch`` and the apply. Raises ``CommandError``."""
    live = merge_patch.apply(json_patch.apply(current, ownership.build_adoption_patch(current)), strategy_patch)
    session, version = target.session, target.resource.api_version
    try:
        merged = server_side.apply(
            live, obj, _load_type(target), FIELD_MANAGER, force=True, version=version, now=session.now
        )
    except StatusError as error:
        raise CommandError(str(error)) from error
    query = {"fieldManager": FIELD_MANAGER, "fieldValidation": "Strict", "dryRun": "All"}
    patch = merge_patch.diff(current, merged)
    return session.connection.request("PATCH", target.build_path(), query, patch, content=MERGE)[1]


def _load_type(target: SelectedObject) -> Type:
    resource, schema = target.resource, load_schema()
    if schema.has_type(resource.group, resource.version, resource.kind):
        return schema.type(resource.group, resource.version, resource.kind)
    return build_type_from_openapi(openapi.find_kind_schema(openapi.fetch_schemas(target.session, resource), resource))
