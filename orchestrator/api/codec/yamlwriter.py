"""Writes YAML that Kubernetes reads back as the same values."""

from __future__ import annotations

from typing import Any

import yaml

from orchestrator.api.codec.yamltext import is_read_as_string


class KubernetesDumper(yaml.CSafeDumper):
    """Also quotes the strings that only Kubernetes reads as numbers or booleans, such as ``1e3``, ``08`` and ``y``."""

    def resolve(self, kind: Any, value: Any, implicit: Any) -> Any:
        # The emitter quotes a string whose plain form would resolve to another tag.
        tag = super().resolve(kind, value, implicit)  # type: ignore[no-untyped-call]
        if kind is yaml.ScalarNode and implicit[0] and tag == self.DEFAULT_SCALAR_TAG and not is_read_as_string(value):
            return "tag:yaml.org,2002:float"
        return tag


class _KubectlDumper(KubernetesDumper):
    def ignore_aliases(self, _: Any) -> bool:
        return True


def _represent_string(dumper: Any, value: str) -> Any:
    # YAML escapes all control characters by itself, except U+0085 outside of double quotes.
    block = "\n" in value and not any(line.endswith((" ", "\t")) for line in value.split("\n"))
    style = '"' if "\x85" in value else "|" if block else None
    return dumper.represent_scalar("tag:yaml.org,2002:str", value, style=style)


_KubectlDumper.add_representer(str, _represent_string)


def format_yaml(document: Any) -> str:
    """YAML in kubectl's style: keys in alphabetical order, multi-line strings as block scalars."""
    dumped: str = yaml.dump(
        document, Dumper=_KubectlDumper, sort_keys=True, default_flow_style=False, allow_unicode=True, width=10**6
    )
    return dumped
