"""Chooses the container for which the command stands in, adjusts the setup to that, and notes what was assumed."""

import re
import shlex
from collections.abc import Iterator, Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.embedding.kind_names import kind_of_object
from orchestrator.testing.explore.deployment.certificates import issue_certificates
from orchestrator.testing.explore.deployment.container import (
    WITHHELD_VARIABLE,
    choose_arguments,
    explain_withheld_mount,
)
from orchestrator.testing.explore.deployment.webhooks import ADMISSION_KINDS, route_webhooks
from orchestrator.testing.explore.errors import ExploreError
from orchestrator.testing.explore.installation import Installation, format_key, get_namespace
from orchestrator.testing.explore.sources import Step

DEFAULT_CONTAINER = "kubectl.kubernetes.io/default-container"
OPERATOR_NAME = re.compile("manager|operator|controller")
PLACEMENT_FIELDS = ("nodeName", "nodeSelector", "affinity", "topologySpreadConstraints", "runtimeClassName")
PROBES = ("startupProbe", "readinessProbe", "livenessProbe")


class StandIn(msgspec.Struct, frozen=True):
    """The container for which the command stands in. ``selector`` is that of the Deployment ``name``."""

    namespace: str
    name: str
    selector: Object
    container: str
    service_account: str
    arguments: list[str]
    ports: list[int]
    webhook_ports: list[int]
    used_paths: list[str]
    """The paths of this machine that volumes must not hide."""


def adopt_deployment(
    installation: Installation, name: str, *, command: Sequence[str], steps: Sequence[Step], used_paths: list[str]
) -> StandIn:
    """``name`` may be empty if there is only one Deployment. Raises ``ExploreError``."""
    deployment = _choose_deployment(installation, name)
    template = deployment["spec"]["template"]
    spec, container = template["spec"], _choose_container(template)
    account = spec.get("serviceAccountName") or spec.get("serviceAccount") or "default"
    _infer_namespace(installation, deployment, account)
    namespace, notes = get_namespace(deployment), installation.notes
    notes.insert(
        0,
        f"the command stands in for the container {container['name']} of the Deployment {format_key(deployment)}, "
        f"with the ServiceAccount {account}",
    )
    arguments, omitted = choose_arguments(container, command)
    notes += [
        f"the command {verb} the arguments {shlex.join(words)}"
        for verb, words in (("gets", arguments), ("does not get", omitted))
        if words
    ]
    notes += _describe_omissions(installation, spec, container, used_paths)
    if namespace != "default" and _is_confined_to_namespace(installation, container, account):
        _move_samples(installation, steps, namespace)
    issue_certificates(installation)
    webhook_ports = route_webhooks(installation, deployment)
    _simplify_start(installation, deployment)
    return StandIn(
        namespace=namespace,
        name=deployment["metadata"]["name"],
        selector=deployment["spec"]["selector"],
        container=container["name"],
        service_account=f"{namespace}/{account}",
        arguments=arguments,
        ports=[*webhook_ports, *(port["containerPort"] for port in container.get("ports") or ())],
        webhook_ports=webhook_ports,
        used_paths=used_paths,
    )


def _choose_deployment(installation: Installation, name: str) -> Object:
    deployments = {format_key(obj): obj for obj in installation.select("Deployment")}
    if not deployments:
        commands = [step.source for step in installation.steps if step.action == "run"]
        hint = "".join(f"; {command!r} is none of these, and counts as a shell command" for command in commands)
        raise ExploreError(f"--deployment: no manifest, kustomization or chart of --setup has a Deployment{hint}")
    matches = [obj for key, obj in deployments.items() if name in ("", key, obj["metadata"]["name"])]
    if len(matches) != 1:
        found = f", found {name!r}" if name else ""
        raise ExploreError(f"--deployment: expected the name of one of {', '.join(deployments)}{found}")
    return matches[0]


def _choose_container(template: Object) -> Object:
    default = (template["metadata"].get("annotations") or {}).get(DEFAULT_CONTAINER)
    containers: list[Object] = template["spec"]["containers"]
    return min(
        containers,
        key=lambda entry: (entry["name"] != default, "proxy" in entry["name"], not OPERATOR_NAME.search(entry["name"])),
    )


def _list_subjects(bindings: list[Object], account: str) -> list[Object]:
    subjects = [subject for binding in bindings for subject in binding.get("subjects") or ()]
    return [subject for subject in subjects if (subject["kind"], subject["name"]) == ("ServiceAccount", account)]


def _infer_namespace(installation: Installation, deployment: Object, account: str) -> None:
    """Manifests for ``kubectl apply --namespace`` name their namespace only in their role bindings."""
    subjects = _list_subjects(installation.select("RoleBinding", "ClusterRoleBinding"), account)
    namespaces = {subject["namespace"] for subject in subjects if subject.get("namespace")}
    if not deployment["metadata"].get("namespace") and len(namespaces) == 1 and namespaces != {"default"}:
        installation.assign_namespace(installation.objects, namespace := namespaces.pop())
        installation.notes.append(f"the setup goes into the namespace {namespace}, which its role bindings name")


def _is_confined_to_namespace(installation: Installation, container: Object, account: str) -> bool:
    for variable in container.get("env") or ():
        field = ((variable.get("valueFrom") or {}).get("fieldRef") or {}).get("fieldPath")
        if (variable["name"], field) == ("WATCH_NAMESPACE", "metadata.namespace"):
            return True
    bindings = [
        obj for obj in installation.select("RoleBinding", "ClusterRoleBinding") if _list_subjects([obj], account)
    ]
    return bool(bindings) and all(obj["kind"] == "RoleBinding" and get_namespace(obj) != "default" for obj in bindings)


def _move_samples(installation: Installation, steps: Sequence[Step], namespace: str) -> None:
    if installation.assign_namespace((obj for step in steps for obj in step.objects), namespace):
        installation.notes.append(f"the manifests of the steps go into {namespace}, to which the operator is limited")


def _describe_omissions(
    installation: Installation, spec: Object, container: Object, used_paths: list[str]
) -> Iterator[str]:
    if withheld := sorted(set(filter(WITHHELD_VARIABLE.fullmatch, _list_variable_names(installation, container)))):
        yield f"the command does not get the manifest's {', '.join(withheld)}"
    for mount in container.get("volumeMounts") or ():
        if reason := explain_withheld_mount(mount, spec, used_paths):
            yield f"{mount['mountPath']} is not mounted, because {reason}"
    containers = (*(spec.get("initContainers") or ()), *spec["containers"])
    if others := [entry["name"] for entry in containers if entry is not container]:
        yield f"the pod's other containers are only simulated: {', '.join(others)}"


def _list_variable_names(installation: Installation, container: Object) -> Iterator[str]:
    yield from (variable["name"] for variable in container.get("env") or ())
    for source in container.get("envFrom") or ():
        kind, field = ("ConfigMap", "configMapRef") if "configMapRef" in source else ("Secret", "secretRef")
        for obj in installation.select(kind):
            if obj["metadata"]["name"] == source[field]["name"]:
                keys = (*(obj.get("data") or ()), *(obj.get("stringData") or ()))
                yield from (f"{source.get('prefix') or ''}{key}" for key in keys)


def _simplify_start(installation: Installation, deployment: Object) -> None:
    """Let one pod be ready at once on any node, before a webhook that nobody serves yet can refuse the pod."""
    if deployment["spec"].get("replicas") not in (None, 1):
        installation.notes.append(f"the Deployment has one replica instead of {deployment['spec']['replicas']}")
    deployment["spec"]["replicas"] = 1
    spec = deployment["spec"]["template"]["spec"]
    for field in PLACEMENT_FIELDS:
        spec.pop(field, None)
    for container in spec["containers"]:
        container["image"] = (container.get("image") or "").strip() or "operator"  # A build may fill this in.
        for field in PROBES:
            container.pop(field, None)
    for step in installation.steps:
        step.objects.sort(key=lambda obj: (not kind_of_object(obj), obj["kind"] in ADMISSION_KINDS, obj is deployment))
