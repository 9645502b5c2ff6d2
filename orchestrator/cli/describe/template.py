"""Describes the parts that pods and pod templates share: containers, volumes, node selectors, tolerations."""

from collections.abc import Mapping, Sequence
from typing import Any

from orchestrator.cli.describe.page import NONE, DescribePage, format_timestamp

Object = dict[str, Any]
PROBES = (("Liveness", "livenessProbe"), ("Readiness", "readinessProbe"), ("Startup", "startupProbe"))


def format_pod_template(template: Object) -> list[str]:
    """The section ``Pod Template:``."""
    page = DescribePage()
    metadata, spec = template.get("metadata") or {}, template.get("spec") or {}
    page.add_map("Labels", metadata.get("labels"))
    if metadata.get("annotations"):
        page.add_map("Annotations", metadata["annotations"], separator=": ")
    if spec.get("serviceAccountName"):
        page.add_field("Service Account", spec["serviceAccountName"])
    if spec.get("initContainers"):
        page.add_block("Init Containers", format_containers(spec["initContainers"], {}))
    page.add_block("Containers", format_containers(spec.get("containers") or (), {}))
    page.add_block("Volumes", format_volumes(spec.get("volumes") or ()))
    add_placement_fields(page, spec)
    return ["Pod Template:", *(f"  {line}" for line in page.render_lines())]


def add_placement_fields(page: DescribePage, spec: Object) -> None:
    page.add_map("Node-Selectors", spec.get("nodeSelector"))
    page.add_list("Tolerations", [format_toleration(entry) for entry in spec.get("tolerations") or ()])


def format_toleration(entry: Object) -> str:
    text = entry.get("key") or ""
    text += f"={entry['value']}" if entry.get("value") else ""
    text += f":{entry['effect']}" if entry.get("effect") else ""
    text += " op=Exists" if entry.get("operator") == "Exists" else ""
    return text + (f" for {entry['tolerationSeconds']}s" if entry.get("tolerationSeconds") is not None else "")


def format_containers(specs: Sequence[Object], statuses: Mapping[str, Object]) -> list[str]:
    lines: list[str] = []
    for entry in specs:
        page = DescribePage()
        add_container_fields(page, entry, statuses.get(entry["name"]))
        lines.append(f"{entry['name']}:")
        lines += [f"  {line}" for line in page.render_lines()]
    return lines


def add_container_fields(page: DescribePage, entry: Object, status: Object | None) -> None:
    if status is not None:
        page.add_field("Container ID", status.get("containerID"))
    page.add_field("Image", entry.get("image"))
    if status is not None:
        page.add_field("Image ID", status.get("imageID"))
    declared = entry.get("ports") or ()
    page.add_field("Ports" if len(declared) > 1 else "Port", ", ".join(format_port(item) for item in declared))
    for label, arguments in (("Command", entry.get("command")), ("Args", entry.get("args"))):
        if arguments:
            page.add_list(label, [line for argument in arguments for line in argument.split("\n")])
    if status is not None:
        add_container_states(page, status)
    add_resources(page, entry)
    for label, field in PROBES:
        if entry.get(field):
            page.add_field(label, format_probe(entry[field]))
    if entry.get("envFrom"):
        page.add_list("Environment Variables from", [format_env_source(item) for item in entry["envFrom"]])
    page.add_list("Environment", [format_env_variable(item) for item in entry.get("env") or ()])
    mounts = [
        f"{item['mountPath']} from {item['name']} ({'ro' if item.get('readOnly') else 'rw'}"
        + (f',path="{item["subPath"]}")' if item.get("subPath") else ")")
        for item in entry.get("volumeMounts") or ()
    ]
    page.add_list("Mounts", mounts)


def add_resources(page: DescribePage, holder: Object) -> None:
    """The limits and requests of a container, or those at pod level."""
    for field in ("limits", "requests"):
        if amounts := (holder.get("resources") or {}).get(field):
            page.add_map(field.title(), amounts, separator=": ")


def add_container_states(page: DescribePage, status: Object) -> None:
    add_container_state(page, "State", status.get("state") or {})
    if status.get("lastState"):
        add_container_state(page, "Last State", status["lastState"])
    page.add_field("Ready", status.get("ready", False))
    page.add_field("Restart Count", status.get("restartCount", 0))


def add_container_state(page: DescribePage, label: str, container_state: Object) -> None:
    for kind, details in container_state.items():
        lines = [kind.capitalize()]
        for name, field in (
            ("Reason", "reason"),
            ("Message", "message"),
            ("Exit Code", "exitCode"),
            ("Signal", "signal"),
        ):
            if details.get(field) is not None and details.get(field) != "":
                lines.append(f"{name}: {details[field]}")
        for name, field in (("Started", "startedAt"), ("Finished", "finishedAt")):
            if details.get(field):
                lines.append(f"{name}: {format_timestamp(details[field])}")
        page.add_list(label, lines)
        return
    page.add_field(label, "Waiting")


def format_port(entry: Object) -> str:
    name = f" ({entry['name']})" if entry.get("name") else ""
    return f"{entry['containerPort']}/{entry.get('protocol', 'TCP')}{name}"


def format_probe(entry: Object) -> str:
    http, tcp, command, grpc = (entry.get(kind) for kind in ("httpGet", "tcpSocket", "exec", "grpc"))
    if http:
        address = f"{http.get('host', '')}:{http.get('port')}{http.get('path', '/')}"
        action = f"http-get {http.get('scheme', 'HTTP').lower()}://{address}"
    elif tcp:
        action = f"tcp-socket {tcp.get('host', '')}:{tcp.get('port')}"
    elif command:
        action = f"exec [{' '.join(command.get('command') or ())}]"
    else:
        action = f"grpc :{(grpc or {}).get('port')}"
    seconds = (("delay", "initialDelaySeconds", 0), ("timeout", "timeoutSeconds", 1), ("period", "periodSeconds", 10))
    times = " ".join(f"{label}={entry.get(field, default)}s" for label, field, default in seconds)
    return f"{action} {times} #success={entry.get('successThreshold', 1)} #failure={entry.get('failureThreshold', 3)}"


def format_env_variable(entry: Object) -> str:
    """An environment variable. One that comes from a Secret shows the reference, never the value."""
    origin = entry.get("valueFrom") or {}
    for field, kind in (("configMapKeyRef", "config map"), ("secretKeyRef", "secret")):
        if reference := origin.get(field):
            reference_text = f"<set to the key '{reference.get('key')}' in {kind} '{reference.get('name')}'>"
            return f"{entry['name']}: {reference_text}"
    if "fieldRef" in origin:
        return f"{entry['name']}: ({origin['fieldRef'].get('apiVersion', 'v1')}:{origin['fieldRef']['fieldPath']})"
    if "resourceFieldRef" in origin:
        return f"{entry['name']}: ({origin['resourceFieldRef']['resource']})"
    return f"{entry['name']}: {entry.get('value', '')}"


def format_env_source(entry: Object) -> str:
    kind, reference = (
        ("ConfigMap", entry["configMapRef"]) if "configMapRef" in entry else ("Secret", entry.get("secretRef") or {})
    )
    return f"{reference.get('name', '')}  {kind}  Optional: {bool(reference.get('optional'))}"


def format_volumes(specs: Sequence[Object]) -> list[str]:
    lines: list[str] = []
    for entry in specs:
        kind = next((key for key in entry if key != "name"), "")
        page = DescribePage()
        page.add_field("Type", kind[:1].upper() + kind[1:] if kind else NONE)
        for key, value in sorted((entry.get(kind) or {}).items()):
            label = key[:1].upper() + key[1:]
            if isinstance(value, list):
                page.add_list(label, [format_inline(item) for item in value])
            else:
                page.add_field(label, format_inline(value))
        lines.append(f"{entry['name']}:")
        lines += [f"  {line}" for line in page.render_lines()]
    return lines


def format_inline(value: Any) -> str:
    """Format a nested value on one line."""
    if isinstance(value, dict):
        return " ".join(f"{key}={format_inline(item)}" for key, item in value.items())
    if isinstance(value, list):
        return ", ".join(format_inline(item) for item in value)
    return str(value)
