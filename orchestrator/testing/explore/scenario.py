"""What to explore: the operator's command, the setup and the steps."""

from __future__ import annotations

import shlex
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import msgspec

from orchestrator.api.files.manifests import SUFFIXES
from orchestrator.apimachinery.encoded import Object
from orchestrator.embedding.kind_names import kind_of_object
from orchestrator.embedding.manifests import ManifestError, load_objects
from orchestrator.testing.behaviour_files import read_rule_documents

PATIENCE_SECONDS = 30.0


class ExploreError(Exception):
    """The search cannot be made. The message says why."""


class Step(msgspec.Struct, frozen=True):
    """``action`` is "apply" or "delete" for the ``objects`` of the manifest ``source``, or "run" for a command."""

    action: str
    source: str
    objects: list[Object] = []


class Scenario(msgspec.Struct, frozen=True):
    """Commands run in ``folder``. ``behaviours`` are the rules for simulated containers, as in a configuration file."""

    command: list[str]
    setup: list[Step]
    steps: list[Step]
    folder: str
    patience: float
    ignore: list[str]
    service_account: str
    upgrade_from: str
    behaviours: list[Object]
    options: list[str]
    """The options of ``podium explore`` that give this scenario."""

    def format_command(self, plan: str = "") -> str:
        return shlex.join(
            ["podium", "explore", *self.options, *(("--only", plan) if plan else ()), "--", *self.command]
        )


def load_scenario(
    command: Sequence[str | Path],
    folder: Path,
    *,
    steps: Sequence[str | Path],
    setup: Sequence[str | Path] = (),
    patience: float = PATIENCE_SECONDS,
    ignore: Sequence[str] = (),
    service_account: str = "",
    upgrade_from: str = "",
    behaviours: str | Path | None = None,
) -> Scenario:
    """Read the files, whose paths are relative to ``folder``. Raises ``ExploreError``."""
    if sys.platform != "linux":
        raise ExploreError("this needs Linux")
    if not command:
        raise ExploreError("expected the operator's command, as in: podium explore --step sample.yaml -- ./manager")
    lists = {"--setup": setup, "--step": steps, "--ignore": ignore}
    if any(isinstance(values, str | Path) for values in lists.values()):
        raise ExploreError("expected lists for setup, steps and ignore")
    singles = {"--service-account": service_account, "--upgrade-from": upgrade_from, "--behaviours": behaviours}
    singles["--patience"] = "" if patience == PATIENCE_SECONDS else f"{patience:g}"
    options = [*((name, value) for name, values in lists.items() for value in values), *singles.items()]
    return Scenario(
        list(map(str, command)),
        [_load_step(str(source), folder) for source in setup],
        _load_steps(steps, folder),
        str(folder),
        patience,
        list(ignore),
        service_account,
        upgrade_from,
        _load_behaviours(folder / behaviours) if behaviours else [],
        [word for name, value in options if value for word in (name, str(value))],
    )


def _load_behaviours(path: Path) -> list[Object]:
    try:
        return read_rule_documents(path)
    except ValueError as error:
        raise ExploreError(str(error)) from error


def _load_steps(sources: Sequence[str | Path], folder: Path) -> list[Step]:
    """A single manifest stands for three steps: create, delete and create again. Raises ``ExploreError``."""
    steps = [_load_step(str(source), folder) for source in sources]
    if not steps:
        raise ExploreError("expected a step, such as the manifest of a sample object")
    if len(steps) > 1 or steps[0].action == "run":
        return steps
    [create] = steps
    custom = [obj for obj in create.objects if kind_of_object(obj) is None]
    deleted = custom or [obj for obj in create.objects if obj["kind"] != "Namespace"]
    return [create, Step("delete", create.source, deleted[::-1]), create]


def _load_step(source: str, folder: Path) -> Step:
    """``source`` is a manifest, a folder of manifests, or else a shell command. Raises ``ExploreError``."""
    path = folder / source
    try:
        exists, is_folder = path.exists(), path.is_dir()
    except OSError:  # A long command is no valid path.
        return Step("run", source)
    if not is_folder and not (path.suffix in SUFFIXES and (exists or " " not in source)):
        return Step("run", source)
    try:
        objects = list(load_objects(_kustomize(path) if is_folder and (path / "kustomization.yaml").exists() else path))
    except (ManifestError, OSError) as error:
        raise ExploreError(str(error)) from error
    if not objects:
        raise ExploreError(f"{source}: there is no object in it")
    if any(not obj.get("metadata", {}).get("name") for obj in objects):
        raise ExploreError(f"{source}: each object needs a name; use a command to create one with generateName")
    return Step("apply", source, objects)


def _kustomize(folder: Path) -> str:
    command = ["kustomize", "build"] if shutil.which("kustomize") else ["kubectl", "kustomize"]
    if not shutil.which(command[0]):
        raise ExploreError(f"{folder} has a kustomization.yaml, which needs kustomize or kubectl")
    result = subprocess.run([*command, str(folder)], capture_output=True, text=True)
    if result.returncode:
        raise ExploreError(f"{' '.join(command)} {folder} failed: {result.stderr.strip()}")
    return result.stdout
