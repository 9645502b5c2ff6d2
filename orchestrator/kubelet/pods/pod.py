"""A typed, read-only view of the pod fields that planning, probing and status need.

Decoding skips all other fields, such as affinity and the sources of volumes. The complete object is decoded only to
create a container that needs more.
"""

from typing import Any

import msgspec

from orchestrator.apimachinery.bounded_cache import PART_BYTES, bounded_cache
from orchestrator.apimachinery.encoded import Object, decode_part
from orchestrator.apimachinery.timestamps import parse_time

MAX_SPECS = 2048
"""The most decoded pod specs that are cached. Pods with equal bytes, such as replicas, share one."""
CONFIG_HASH, CONFIG_MIRROR, CONFIG_SEEN, CONFIG_SOURCE = (
    f"kubernetes.io/config.{name}" for name in ("hash", "mirror", "seen", "source")
)
"""The annotations of static pods. Only mirror pods have ``CONFIG_MIRROR``."""
STATIC_UID_DIGITS = 32


def is_static_uid(uid: str) -> bool:
    """Whether this is the uid of a static pod. The uids that the API server assigns contain hyphens."""
    return len(uid) == STATIC_UID_DIGITS and uid.isalnum()


class SpecStruct(msgspec.Struct, frozen=True, rename="camel", gc=False):
    """The base class of the structs in this module: field names are in camel case, and unknown fields are skipped."""


class HttpGet(SpecStruct, frozen=True):
    port: int | str = 0
    path: str = "/"
    host: str = ""
    scheme: str = "HTTP"
    http_headers: list[dict[str, str]] = []
    protocol: str = "HTTP1"


class TcpSocket(SpecStruct, frozen=True):
    port: int | str = 0
    host: str = ""


class ExecAction(SpecStruct, frozen=True):
    command: list[str] = []


class GrpcAction(SpecStruct, frozen=True):
    port: int = 0
    service: str = ""
    mode: str = "Plaintext"


class SleepAction(SpecStruct, frozen=True):
    seconds: int = 0


class Probe(SpecStruct, frozen=True):
    """One probe. The defaults are those of the API."""

    exec: ExecAction | None = None
    http_get: HttpGet | None = None
    tcp_socket: TcpSocket | None = None
    grpc: GrpcAction | None = None
    initial_delay_seconds: int = 0
    timeout_seconds: int = 1
    period_seconds: int = 10
    success_threshold: int = 1
    failure_threshold: int = 3
    termination_grace_period_seconds: int | None = None


class LifecycleHandler(SpecStruct, frozen=True):
    """A lifecycle handler. Exactly one field is set."""

    exec: ExecAction | None = None
    http_get: HttpGet | None = None
    sleep: SleepAction | None = None


class Lifecycle(SpecStruct, frozen=True):
    post_start: LifecycleHandler | None = None
    pre_stop: LifecycleHandler | None = None
    stop_signal: str | None = None


class ContainerPort(SpecStruct, frozen=True):
    container_port: int = 0
    name: str = ""
    protocol: str = "TCP"
    host_port: int = 0
    host_ip: str = msgspec.field(name="hostIP", default="")


class Resources(SpecStruct, frozen=True):
    requests: dict[str, Any] | None = None
    limits: dict[str, Any] | None = None


class ResizePolicy(SpecStruct, frozen=True):
    """Whether the container restarts when this resource changes."""

    resource_name: str = ""
    restart_policy: str = "NotRequired"


class EnvVar(SpecStruct, frozen=True):
    """An environment variable. ``value`` is empty if the variable has a ``valueFrom``."""

    name: str
    value: str = ""
    value_from: dict[str, Any] | None = None


class EmptyDir(SpecStruct, frozen=True):
    medium: str = ""
    size_limit: str | int | float | None = None


class Volume(SpecStruct, frozen=True):
    """Only the name and what a resize can change: the source of a volume is read from the complete object."""

    name: str
    empty_dir: EmptyDir | None = None


class VolumeMount(SpecStruct, frozen=True):
    name: str
    mount_path: str = ""
    read_only: bool = False
    recursive_read_only: str | None = None
    sub_path: str = ""
    sub_path_expr: str = ""


class VolumeDevice(SpecStruct, frozen=True):
    device_path: str = ""
    name: str = ""


class ExitCodes(SpecStruct, frozen=True):
    operator: str = "In"
    values: list[int] = []


class RestartRule(SpecStruct, frozen=True):
    """The action after an exit with one of the codes, or with any other code for the operator ``NotIn``."""

    action: str = "Restart"
    exit_codes: ExitCodes | None = None


class SecurityContext(SpecStruct, frozen=True):
    run_as_user: int | None = None
    run_as_non_root: bool | None = None


class Container(SpecStruct, frozen=True):
    name: str
    image: str = ""
    image_pull_policy: str = "IfNotPresent"
    restart_policy: str | None = None
    restart_policy_rules: list[RestartRule] | None = None
    lifecycle: Lifecycle | None = None
    liveness_probe: Probe | None = None
    readiness_probe: Probe | None = None
    startup_probe: Probe | None = None
    ports: list[ContainerPort] | None = None
    resources: Resources | None = None
    resize_policy: list[ResizePolicy] | None = None
    command: list[str] | None = None
    args: list[str] | None = None
    env: list[EnvVar] | None = None
    env_from: list[dict[str, Any]] | None = None
    volume_mounts: list[VolumeMount] | None = None
    termination_message_path: str = "/dev/termination-log"
    termination_message_policy: str = "File"
    security_context: SecurityContext | None = None
    volume_devices: list[VolumeDevice] | None = None
    working_dir: str = ""


class ReadinessGate(SpecStruct, frozen=True):
    condition_type: str


class DnsOption(SpecStruct, frozen=True):
    name: str
    value: str = ""


class DnsConfig(SpecStruct, frozen=True):
    nameservers: list[str] | None = None
    searches: list[str] | None = None
    options: list[DnsOption] | None = None


class Sysctl(SpecStruct, frozen=True):
    name: str
    value: str = ""


class PodSecurityContext(SecurityContext, frozen=True):
    sysctls: list[Sysctl] | None = None
    run_as_group: int | None = None


class PodSpec(SpecStruct, frozen=True):
    containers: list[Container]
    init_containers: list[Container] | None = None
    ephemeral_containers: list[Container] | None = None
    restart_policy: str = "Always"
    priority: int | None = None
    termination_grace_period_seconds: int | None = 30
    active_deadline_seconds: int | None = None
    node_name: str = ""
    host_network: bool = False
    security_context: PodSecurityContext | None = None
    readiness_gates: list[ReadinessGate] | None = None
    hostname: str = ""
    subdomain: str = ""
    service_account_name: str = ""
    dns_policy: str = "ClusterFirst"
    dns_config: DnsConfig | None = None
    volumes: list[Volume] | None = None
    resources: Resources | None = None
    """The resources of the pod as a whole."""
    overhead: dict[str, Any] | None = None
    node_selector: dict[str, str] | None = None
    affinity: dict[str, Any] | None = None
    os: dict[str, str] | None = None
    hostname_override: str | None = None
    set_hostname_as_fqdn: bool | None = msgspec.field(name="setHostnameAsFQDN", default=None)


class PodMetadata(SpecStruct, frozen=True):
    name: str
    uid: str = ""
    namespace: str = ""
    generation: int = 0
    labels: dict[str, str] | None = None
    annotations: dict[str, str] | None = None
    deletion_timestamp: str | None = None
    deletion_grace_period_seconds: int | None = None
    finalizers: list[str] | None = None


class _UidOnly(msgspec.Struct, frozen=True):
    uid: str = ""


class _SpecOnly(msgspec.Struct, frozen=True, gc=False):
    spec: PodSpec


_metadata_decoder = msgspec.msgpack.Decoder(PodMetadata)
_uid_decoder = msgspec.msgpack.Decoder(_UidOnly)
_spec_decoder = msgspec.msgpack.Decoder(_SpecOnly)


class Pod(msgspec.Struct, frozen=True, gc=False):
    """A pod. ``status`` is the complete status at the API server."""

    metadata: PodMetadata
    spec: PodSpec
    status: Object = {}

    @property
    def uid(self) -> str:
        return self.metadata.uid

    @property
    def deleting(self) -> bool:
        return self.metadata.deletion_timestamp is not None

    @property
    def title(self) -> str:
        return f"{self.metadata.namespace}/{self.metadata.name}"

    def init_containers(self) -> list[Container]:
        return self.spec.init_containers or []

    def ephemeral_containers(self) -> list[Container]:
        return self.spec.ephemeral_containers or []

    def all_containers(self) -> list[Container]:
        """Init, main and ephemeral containers, in the order of the status."""
        if self.spec.init_containers is None and self.spec.ephemeral_containers is None:
            return self.spec.containers
        return [*self.init_containers(), *self.spec.containers, *self.ephemeral_containers()]

    def container(self, name: str) -> Container | None:
        for candidate in self.spec.containers:
            if candidate.name == name:
                return candidate
        others = (*self.init_containers(), *self.ephemeral_containers())
        return next((candidate for candidate in others if candidate.name == name), None)

    def last_container_status(self, name: str) -> Object:
        """The last written status of a container that was created; empty if there is none."""
        if "containerStatuses" not in self.status:
            return {}
        for field in ("containerStatuses", "initContainerStatuses"):
            for entry in self.status.get(field) or ():
                if entry.get("name") == name and (entry.get("containerID") or entry.get("restartCount")):
                    status: Object = entry
                    return status
        return {}

    def list_claimed_resources(self) -> set[str]:
        """The extended resources that the pod gets from a ResourceClaim instead of a device plugin."""
        mappings = (self.status.get("extendedResourceClaimStatus") or {}).get("requestMappings") or ()
        return {mapping["resourceName"] for mapping in mappings}

    def grace_seconds(self) -> float:
        """The grace period for stopping: that of the deletion, otherwise that of the pod."""
        if self.deleting and self.metadata.deletion_grace_period_seconds is not None:
            return float(self.metadata.deletion_grace_period_seconds)
        return float(self.spec.termination_grace_period_seconds or 0)

    def start_time(self) -> float | None:
        text = self.status.get("startTime")
        return parse_time(text) if text else None


def is_sidecar(container: Container) -> bool:
    """Whether an init container keeps running beside the main containers."""
    return container.restart_policy == "Always"


def decode_uid(part: bytes) -> str:
    """Decode only the uid of encoded metadata."""
    return _uid_decoder.decode(part).uid


def decode_metadata(part: bytes) -> PodMetadata:
    return _metadata_decoder.decode(part)


def decode_spec(part: bytes) -> PodSpec:
    """Decode the spec from an object's ``rest`` part."""
    return _spec_decoder.decode(part).spec


def decode_pod(metadata: bytes, status: bytes, rest: bytes) -> Pod:
    """Decode a pod from its three encoded parts."""
    return Pod(_metadata_decoder.decode(metadata), _decode_spec_cached(rest), decode_part(status))


@bounded_cache(MAX_SPECS, PART_BYTES)
def _decode_spec_cached(rest: bytes) -> PodSpec:
    return _spec_decoder.decode(rest).spec
