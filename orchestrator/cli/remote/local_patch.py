"""Applies a patch without the server, for ``--dry-run=client``."""

from typing import Any

from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.patch import json_patch, merge_patch, strategic_patch
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import JSON_PATCH, STRATEGIC

Object = dict[str, Any]


def patch_locally(obj: Object, patch: Any, content: str) -> Object:
    """``content`` is the media type of the patch. Raises ``CommandError``."""
    group, _, version = obj["apiVersion"].rpartition("/")
    if not isinstance(patch, list if content == JSON_PATCH else dict):
        raise CommandError(f"the patch must be {'a list' if content == JSON_PATCH else 'a mapping'}")
    if content == STRATEGIC and not load_schema().has_type(group, version, obj["kind"]):
        raise CommandError(f"a strategic patch needs a built-in kind, not {obj['kind']}; use --type merge")
    try:
        if isinstance(patch, dict) and content == STRATEGIC:
            return strategic_patch.apply(obj, patch, load_schema().type(group, version, obj["kind"]))
        patched: Object = (json_patch if content == JSON_PATCH else merge_patch).apply(obj, patch)
    except json_patch.PatchError as error:
        raise CommandError(f"the patch does not apply: {error}") from error
    return patched
