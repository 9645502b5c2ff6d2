"""Reads the source of a ``--setup`` or ``--step``: manifests, a kustomization, a Helm chart or a shell command."""

import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterable, Sequence
from pathlib import Path

import msgspec

from orchestrator.api.files.manifests import SUFFIXES, InvalidManifest, parse_manifests
from orchestrator.apimachinery.encoded import Object
from orchestrator.embedding.kind_names import kind_of_object
from orchestrator.embedding.manifests import ManifestError, load_objects
from orchestrator.testing.explore.capabilities import list_api_versions
from orchestrator.testing.explore.errors import ExploreError
from orchestrator.testing.isolation.environment import isolate_environment
from orchestrator.version import DEFAULT_RELEASE

KUSTOMIZATION_FILES = ("kustomization.yaml", "kustomization.yml", "Kustomization")
CHART_FILE, CHART_SUFFIX = "Chart.yaml", ".tgz"
HELM_TEMPLATE = re.compile(r"helm +template +([^|>;&]+)")
"""A command whose only effect is to print a chart's manifests."""
HELM_NAMESPACE = re.compile(r"""(?:^|\s)(?:-n|--namespace)[ =]*["']?([a-z0-9-]+)""")
HELM_COMMAND = ("helm", "template", "--include-crds", f"--kube-version={DEFAULT_RELEASE}")
HELM_DEFINITIONS = re.compile(
    rb"^---\n# Source: (?:(?!templates/)[^/\n]+/)*crds/.*?(?=^---\n# Source: |\Z)", re.MULTILINE | re.DOTALL
)
"""In the output of Helm, a file from the folder ``crds`` of a chart or a subchart."""
HELM_RELEASE = "operator"


class Step(msgspec.Struct, frozen=True):
    """``action`` is "apply" or "delete" for the ``objects`` of the manifest ``source``, or "run" for a command."""

    action: str
    source: str
    objects: list[Object] = []


def load_steps(sources: Iterable[str | Path], folder: Path, earlier: Sequence[Step] = ()) -> list[Step]:
    """The steps that follow the ``earlier`` steps. Raises ``ExploreError``."""
    steps = list(earlier)
    for source in sources:
        steps.append(load_step(str(source), folder, [obj for step in steps for obj in step.objects]))
    return steps[len(earlier) :]


def load_step(source: str, folder: Path, installed: Sequence[Object] = ()) -> Step:
    """A chart finds the definitions among the ``installed`` objects. Raises ``ExploreError``."""
    try:
        objects = _read_objects(source, folder, installed)
    except (ManifestError, InvalidManifest, OSError) as error:
        raise ExploreError(str(error)) from error
    if objects is None:
        return Step("run", source)
    if not objects:
        raise ExploreError(f"{source}: there is no object in it")
    if any(not obj.get("metadata", {}).get("name") for obj in objects):
        raise ExploreError(f"{source}: each object needs a name; use a command to create one with generateName")
    return Step("apply", source, [obj if kind_of_object(obj) else _fill_empty_spec(obj) for obj in objects])


def _fill_empty_spec(obj: Object) -> Object:
    """In the samples that kubebuilder generates, only a comment follows ``spec:``."""
    return obj | {"spec": {}} if obj.get("spec", {}) is None else obj


def find_release_namespace(source: str) -> str:
    """The namespace that a ``helm template`` command names, or ""."""
    match = HELM_TEMPLATE.fullmatch(source) and HELM_NAMESPACE.search(source)
    return match[1] if match else ""


def _read_objects(source: str, folder: Path, installed: Sequence[Object]) -> list[Object] | None:
    """Returns None for a shell command."""
    if match := HELM_TEMPLATE.fullmatch(source):
        return _render_chart(source, match[1], folder, installed)
    path = folder.absolute() / source
    if path.name in (*KUSTOMIZATION_FILES, CHART_FILE) and os.path.isfile(path):
        path = path.parent
    if any(os.path.isfile(path / name) for name in KUSTOMIZATION_FILES):
        command = ["kustomize", "build"] if shutil.which("kustomize") else ["kubectl", "kustomize"]
        if not shutil.which(command[0]):
            raise ExploreError(f"{source} has a kustomization, which needs kustomize or kubectl on the PATH")
        return _parse_output(source, _run_renderer(source, [*command, str(path)], folder))
    is_path = os.path.exists(path) or " " not in source
    if os.path.isfile(path / CHART_FILE) or (is_path and path.suffix == CHART_SUFFIX):
        return _render_chart(source, shlex.join([HELM_RELEASE, str(path)]), folder, installed)
    if os.path.isdir(path) or (is_path and path.suffix in SUFFIXES):
        return list(load_objects(path))
    return None


def _render_chart(source: str, arguments: str, folder: Path, installed: Sequence[Object]) -> list[Object]:
    """The objects that ``helm install`` creates, which excludes tests and the hooks of other events."""
    if not shutil.which("helm"):
        raise ExploreError(f"{source} is a Helm chart, which needs helm on the PATH")

    def render(objects: Iterable[Object]) -> bytes:
        command = shlex.join([*HELM_COMMAND, f"--api-versions={','.join(list_api_versions(objects))}"])
        return _run_renderer(source, ["/bin/sh", "-c", f"{command} {arguments}"], folder)

    output = render(installed)
    if definitions := b"".join(HELM_DEFINITIONS.findall(output)):  # Helm installs them before it renders the templates.
        output = render([*installed, *_parse_output(source, definitions)])
    return [
        obj
        for obj in _parse_output(source, output)
        if "install" in (obj["metadata"].get("annotations") or {}).get("helm.sh/hook", "install")
    ]


def _run_renderer(source: str, command: list[str], folder: Path) -> bytes:
    # The namespace of the user's current context must not get into the manifests.
    environment = isolate_environment(os.environ, Path(os.devnull)) | {"HELM_NAMESPACE": "default"}
    result = subprocess.run(command, cwd=folder, env=environment, stdin=subprocess.DEVNULL, capture_output=True)
    if result.returncode:
        raise ExploreError(f"cannot render {source}: {result.stderr.decode(errors='replace').strip()}")
    return result.stdout


def _parse_output(source: str, output: bytes) -> list[Object]:
    return [entry.object for entry in parse_manifests(f"the output for {source}", output, require_name=False)]
