"""Replaces the programs of a pod spec by a script, and says what the script should report. Pure."""

import json
import shlex
from typing import Any, NamedTuple

Spec = dict[str, Any]

READ_ONLY = ("configMap", "secret", "projected", "downwardAPI", "image")
END = "the end"
PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
MAX_DELAY_SECONDS = 2
"""Probes of real programs wait for slow starts. The script starts at once."""
MIN_TIMEOUT_SECONDS = 20
"""A busy machine needs longer than charts allow to start a program in a container with little CPU."""
HTTP_RESPONDER_SCRIPT = r"""
while read -r line && [ "${#line}" -gt 1 ]; do :; done
printf "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
"""
REPORT_SCRIPT = """
echo "user $(id -u)"; echo "group $(id -g)"; for one in $(id -G); do echo "member $one"; done
(: > /.written) 2>/dev/null && echo "root writable" || echo "root closed"
look() {
  if [ -d "$1" ]; then (: > "$1/.written") 2>/dev/null && rm "$1/.written" && echo "mount $1 writable" && return
    ls "$1" >/dev/null 2>&1 && echo "mount $1 readable" || echo "mount $1 closed"
  else cat "$1" >/dev/null 2>&1 && echo "mount $1 readable" || echo "mount $1 closed"; fi
}
"""


class Container(NamedTuple):
    """A container of a workload, and the lines that its script must write. Groups of the image may be added."""

    name: str
    expected: frozenset[str]


def replace_programs(spec: Spec, image: str, claims: tuple[str, ...] = ()) -> tuple[Spec, list[Container]]:
    """The spec with the script in every container. ``claims`` are the names of volume claim templates."""
    spec = json.loads(json.dumps(spec))
    sources = {volume["name"]: next(key for key in volume if key != "name") for volume in spec.get("volumes") or ()}
    sources |= dict.fromkeys(claims, "persistentVolumeClaim")
    expectations = []
    for kind in ("initContainers", "containers"):
        for container in spec.get(kind) or ():
            expectations.append(Container(container["name"], _build_expected_lines(spec, container, sources)))
            ends = kind == "initContainers" and container.get("restartPolicy") != "Always"
            forever = not ends and spec.get("restartPolicy", "Always") == "Always"
            _replace_container_program(container, image, forever=forever)
    return spec, expectations


def _build_expected_lines(spec: Spec, container: Spec, sources: dict[str, str]) -> frozenset[str]:
    pod, own = spec.get("securityContext") or {}, container.get("securityContext") or {}
    security = {**pod, **own}
    lines = {END}
    for name, field in (("user", "runAsUser"), ("group", "runAsGroup")):
        if security.get(field) is not None:
            lines.add(f"{name} {security[field]}")
    groups = [*(pod.get("supplementalGroups") or ()), *([pod["fsGroup"]] if pod.get("fsGroup") is not None else [])]
    lines |= {f"member {group}" for group in groups}
    if security.get("readOnlyRootFilesystem"):
        lines.add("root closed")
    for mount in container.get("volumeMounts") or ():
        closed = mount.get("readOnly") or sources[mount["name"]] in READ_ONLY
        lines.add(f"mount {mount['mountPath']} {'readable' if closed else 'writable'}")
    return frozenset(lines)


def _replace_container_program(container: Spec, image: str, *, forever: bool) -> None:
    paths = [mount["mountPath"] for mount in container.get("volumeMounts") or ()]
    script = [REPORT_SCRIPT, *(f"look {shlex.quote(path)}" for path in paths), f"echo {shlex.quote(END)}"]
    if forever:
        ports = {port["containerPort"] for port in container.get("ports") or () if port.get("protocol") != "UDP"}
        ports |= _find_probed_ports(container)
        script += [f"nc -ll -p {port} -e sh -c {shlex.quote(HTTP_RESPONDER_SCRIPT)} &" for port in sorted(ports)]
        script += ["trap 'exit 0' TERM", "while :; do sleep 1; done"]
    container |= {"image": image, "imagePullPolicy": "IfNotPresent", "command": ["sh", "-c", "\n".join(script)]}
    container.pop("args", None)
    for name in PROBES:
        if name in container:
            container[name] = _adapt_probe(container[name])
    for hook in (container.get("lifecycle") or {}).values():
        if "exec" in hook:
            hook["exec"] = {"command": ["true"]}


def _find_probed_ports(container: Spec) -> set[int]:
    """The ports that probes name by number: not all containers list them."""
    probes = [container.get(name) or {} for name in PROBES]
    ports = [
        (probe.get("httpGet") or probe.get("tcpSocket") or probe.get("grpc") or {}).get("port") for probe in probes
    ]
    return {port for port in ports if isinstance(port, int)}


def _adapt_probe(probe: Spec) -> Spec:
    delay = min(probe.get("initialDelaySeconds", 0), MAX_DELAY_SECONDS)
    timeout = max(probe.get("timeoutSeconds", 1), MIN_TIMEOUT_SECONDS)
    probe = {**probe, "initialDelaySeconds": delay, "timeoutSeconds": timeout}
    if "exec" in probe:
        return {**probe, "exec": {"command": ["true"]}}
    encrypted = (probe.get("httpGet") or {}).get("scheme") == "HTTPS"
    if encrypted or "grpc" in probe:
        port = (probe.pop("httpGet", None) or probe.pop("grpc"))["port"]
        return {**probe, "tcpSocket": {"port": port}}
    return probe
