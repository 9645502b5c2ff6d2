"""What to explore: the operator's command, the setup and the steps."""

import shlex
import sys
from collections.abc import Sequence
from pathlib import Path

import msgspec
from msgspec.structs import replace

from orchestrator.apimachinery.encoded import Object
from orchestrator.embedding.kind_names import kind_of_object
from orchestrator.testing.behaviour_files import read_rule_documents
from orchestrator.testing.explore.deployment.adoption import StandIn, adopt_deployment
from orchestrator.testing.explore.errors import ExploreError
from orchestrator.testing.explore.installation import Installation, format_key, get_group
from orchestrator.testing.explore.sources import Step, load_steps

PATIENCE_SECONDS = 30.0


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
    stand_in: StandIn | None = None
    absent_groups: list[str] = []
    """The API groups whose objects the setup skips if the cluster does not serve them."""
    notes: list[str] = []
    """What was assumed about the setup."""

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
    deployment: bool | str = False,
) -> Scenario:
    """Read the files, whose paths are relative to ``folder``. Raises ``ExploreError``."""
    if sys.platform != "linux":
        raise ExploreError("this needs Linux")
    if not command:
        raise ExploreError("expected the operator's command, as in: podium explore --step sample.yaml -- ./manager")
    lists = {"--setup": setup, "--step": steps, "--ignore": ignore}
    if any(isinstance(values, str | Path) for values in lists.values()):
        raise ExploreError("expected lists for setup, steps and ignore")
    if deployment and service_account:
        raise ExploreError(
            "--deployment gives the operator the Deployment's ServiceAccount; leave out --service-account"
        )
    singles = {"--service-account": service_account, "--upgrade-from": upgrade_from, "--behaviours": behaviours}
    singles["--patience"] = "" if patience == PATIENCE_SECONDS else f"{patience:g}"
    options = [*((name, value) for name, values in lists.items() for value in values), *singles.items()]
    setup_steps = load_steps(setup, folder)
    scenario = Scenario(
        list(map(str, command)),
        setup_steps,
        _expand_steps(load_steps(steps, folder, setup_steps)),
        str(folder),
        patience,
        list(ignore),
        service_account,
        upgrade_from,
        _load_behaviours(folder / behaviours) if behaviours else [],
        [word for name, value in options if value for word in (name, str(value))],
    )
    try:
        return _complete_setup(scenario, deployment)
    except (KeyError, TypeError, AttributeError, ValueError) as error:  # No API server has validated the objects yet.
        problem = f"lacks the field {error}" if isinstance(error, KeyError) else f"has a malformed field ({error})"
        raise ExploreError(f"an object of --setup {problem}; `podium apply` shows which") from error


def _complete_setup(scenario: Scenario, deployment: bool | str) -> Scenario:
    installation = Installation(scenario.setup)
    installation.assign_release_namespaces(scenario.steps)
    if deployment:
        from orchestrator.testing.explore.deployment.view import list_used_paths  # Linux only

        _require_namespaces()
        name = "" if deployment is True else deployment
        used_paths = list_used_paths((*scenario.command, scenario.upgrade_from), Path(scenario.folder))
        stand_in = adopt_deployment(
            installation, name, command=scenario.command, steps=scenario.steps, used_paths=used_paths
        )
        options = [*scenario.options, f"--deployment={name}".removesuffix("=")]
        scenario = replace(scenario, stand_in=stand_in, service_account=stand_in.service_account, options=options)
    elif names := ", ".join(map(format_key, installation.select("Deployment"))):
        installation.notes.append(
            f"the pods of the setup's Deployments are only simulated ({names}); "
            "add --deployment to let the command stand in for the operator's Deployment"
        )
    installation.add_missing_namespaces()
    return replace(scenario, absent_groups=installation.find_absent_groups(), notes=installation.notes)


def _require_namespaces() -> None:
    from orchestrator.testing.explore.processes import explain_missing_namespaces  # Linux only

    if reason := explain_missing_namespaces():
        raise ExploreError(
            f"--deployment needs user, mount and network namespaces, which this system forbids ({reason}). "
            "Without them, the command gets neither the files of its ServiceAccount and volumes nor the calls of "
            "its webhooks. Check the sysctls user.max_user_namespaces and "
            "kernel.apparmor_restrict_unprivileged_userns, or the seccomp profile of your container; "
            "or use --service-account and a setup without webhooks"
        )


def _load_behaviours(path: Path) -> list[Object]:
    try:
        return read_rule_documents(path)
    except ValueError as error:
        raise ExploreError(str(error)) from error


def _expand_steps(steps: list[Step]) -> list[Step]:
    """A single manifest stands for three steps: create, delete and create again. Raises ``ExploreError``."""
    if not steps:
        raise ExploreError("expected a step, such as the manifest of a sample object")
    if len(steps) > 1 or steps[0].action == "run":
        return steps
    [create] = steps
    custom = [obj for obj in create.objects if kind_of_object(obj) is None]
    deleted = custom or [obj for obj in create.objects if obj["kind"] != "Namespace"]
    # The samples for the versions of one kind often have the same name.
    distinct = {(get_group(obj), obj["kind"], format_key(obj)): obj for obj in reversed(deleted)}
    return [create, Step("delete", create.source, list(distinct.values())), create]
