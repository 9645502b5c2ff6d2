"""Renders the reference of the configuration file from the fields of ``ClusterConfig`` and their docstrings."""

import ast
import inspect
import re
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest

from orchestrator.cluster.config import FIELDS_BY_YAML_NAME, ClusterConfig, settings
from orchestrator.cluster.errors import ConfigError

SECTIONS = ("apiserver", "history", "kubelet")
INTRODUCTION = """# Settings

These are the keys of the [configuration file](../guides/clusters.md#use-a-configuration-file), which you pass with
`podium up --config FILE`."""
GUIDES = {
    "apiserver": "[Authentication and authorization](access.md), "
    "[Audit log](../guides/authentication.md#write-an-audit-log), "
    "[Kubernetes versions](../guides/kubernetes-versions.md)",
    "backup": "[Backup and restore](../guides/backup.md#schedule)",
    "behaviours": "[Simulate nodes and containers](../guides/simulation.md#define-what-containers-do)",
    "dns": "[Cluster DNS](../concepts/networking.md#cluster-dns)",
    "encryptionKeys": "[Encrypt Secrets at rest](../guides/certificates.md#encrypt-secrets-at-rest)",
    "etcd": "[Store the cluster in etcd](../guides/external-etcd.md)",
    "history": "[See, undo and rehearse changes](../guides/history.md)",
    "ingress": "[Expose a Service](../guides/expose-services.md#use-an-ingress)",
    "kubelet": "[Configure nodes](../guides/configure-nodes.md)",
    "scheduler": "[Configure the scheduler](../guides/configure-the-scheduler.md)",
}
"""The guides that explain the structure of a setting's value."""


def list_alternatives(document: dict[str, Any]) -> list[str]:
    """List the valid names that the error for a document with an unknown name offers."""
    with pytest.raises(ConfigError) as error:
        settings(document)
    alternatives = re.search(r"[\w-]+(?:, (?!found )[\w-]+)+", str(error.value))
    assert alternatives is not None, f"expected an error that lists the valid names, found {error.value}"
    return alternatives[0].split(", ")


def render_settings() -> str:
    """Render every setting that the configuration file accepts. Raises ValueError for a setting without a docstring."""
    docstrings = _read_field_docstrings()
    examples = read_examples()
    defaults = ClusterConfig()
    paragraphs = [INTRODUCTION]
    for name in sorted(list_alternatives({"?": ""})):
        field_name = FIELDS_BY_YAML_NAME.get(name, name)
        if field_name not in docstrings:
            raise ValueError(f"ClusterConfig.{field_name} needs a docstring for the reference of the settings")
        paragraphs += [f"## {name}", docstrings[field_name]]
        default = getattr(defaults, field_name)
        if default and isinstance(default, str | int):
            paragraphs.append(f"Default: `{default}`")
        if name in examples:
            paragraphs.append(f"```yaml\n{examples[name]}\n```")
        if name in SECTIONS:
            paragraphs.append("Keys: " + ", ".join(f"`{key}`" for key in list_alternatives({name: {"?": ""}})))
        if name in GUIDES:
            paragraphs.append(f"See also: {GUIDES[name]}")
    return "\n\n".join(paragraphs)


def read_examples() -> dict[str, str]:
    """The YAML text of each example, by the name of its setting."""
    _comment, *examples = Path(__file__).with_name("setting_examples.yaml").read_text(encoding="utf-8").split("\n\n")
    return {example.partition(":")[0]: example.strip() for example in examples}


def _read_field_docstrings() -> dict[str, str]:
    """Read the docstrings from the source, because Python does not keep the docstrings of attributes."""
    (class_definition,) = ast.parse(inspect.getsource(ClusterConfig)).body
    return {
        statement.target.id: inspect.cleandoc(following.value.value).strip()
        for statement, following in pairwise(class_definition.body)
        if isinstance(statement, ast.AnnAssign) and isinstance(following, ast.Expr)
    }
