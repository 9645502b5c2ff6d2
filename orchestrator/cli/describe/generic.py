"""Describes an object of any kind by its nested fields. A Secret shows only the sizes of its values."""

from base64 import b64decode
from collections.abc import Sequence
from typing import Any

from orchestrator.apimachinery.display.secret_masking import mask_secret
from orchestrator.cli.describe.page import (
    NONE,
    DescribePage,
    add_event_table,
    add_labels_and_annotations,
    add_name_and_namespace,
    format_timestamp,
    truncate_line,
)

Object = dict[str, Any]
HIDDEN_FIELDS = ("apiVersion", "kind", "metadata")
VERBATIM_KEY_MAPS = frozenset(
    (
        *("data", "binaryData", "stringData", "labels", "annotations", "matchLabels", "nodeSelector", "parameters"),
        *("hard", "used", "requests", "limits", "capacity"),
    )
)
"""Maps with keys that users choose; these keys are printed unchanged."""


def describe_object(obj: Object, events: Sequence[Object], now: float) -> list[str]:
    page = DescribePage()
    add_name_and_namespace(page, obj)
    add_labels_and_annotations(page, mask_secret(obj))
    page.add_field("Kind", f"{obj.get('kind', '')} ({obj.get('apiVersion', '')})")
    page.add_field("CreationTimestamp", format_timestamp(obj["metadata"].get("creationTimestamp")))
    for key, value in obj.items():
        if key in HIDDEN_FIELDS:
            continue
        if obj.get("kind") == "Secret" and key in ("data", "stringData"):
            value = {name: f"{compute_decoded_size(content)} bytes" for name, content in value.items()}
        add_field(page, key, value)
    add_event_table(page, events, now)
    return page.render_lines()


def compute_decoded_size(content: str) -> int:
    try:
        return len(b64decode(content))
    except ValueError:
        return len(content)


def format_field_title(key: str) -> str:
    """Turn a field name into a title: ``replicas`` -> ``Replicas``, ``clusterIP`` -> ``Cluster IP``."""
    text = ""
    for index, character in enumerate(key):
        before = key[index - 1] if index else ""
        text += f" {character}" if character.isupper() and before.islower() else character
    return text[:1].upper() + text[1:]


def add_field(page: DescribePage, key: str, value: Any, *, verbatim: bool = False) -> None:
    label = key if verbatim else format_field_title(key)
    if isinstance(value, dict | list) and value:
        page.add_block(label, format_nested_value(value, verbatim=key in VERBATIM_KEY_MAPS))
    else:
        page.add_field(label, NONE if value in (None, {}, []) else truncate_line(str(value)))


def format_nested_value(value: Any, *, verbatim: bool = False) -> list[str]:
    if isinstance(value, dict):
        page = DescribePage()
        for key, item in value.items():
            add_field(page, key, item, verbatim=verbatim)
        return page.render_lines()
    lines: list[str] = []
    for item in value:
        item_lines = format_nested_value(item) if isinstance(item, dict | list) else [truncate_line(str(item))]
        lines += [("- " if index == 0 else "  ") + line for index, line in enumerate(item_lines)]
    return lines
