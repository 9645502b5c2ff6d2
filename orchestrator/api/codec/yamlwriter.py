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
