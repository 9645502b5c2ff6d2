"""The settings of an API server."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple, Protocol

from orchestrator.api.features.selection import Features
from orchestrator.apiserver.admission.pod_security.policy import NO_SETTINGS, PodSecuritySettings
from orchestrator.apiserver.aggregation.front_proxy import FrontProxy
from orchestrator.client.nodes.incarnation import Incarnation
from orchestrator.version import format_git_version

if TYPE_CHECKING:
    from orchestrator.apiserver.admission.static_manifests import StaticManifests
    from orchestrator.apiserver.audit.settings import AuditSettings
    from orchestrator.apiserver.authentication.configuration import AuthenticationConfiguration
    from orchestrator.apiserver.authentication.static_tokens import StaticTokenReader
    from orchestrator.apiserver.authorization.configuration import Authorizers
    from orchestrator.apiserver.webhook_service import WebhookService

ADMISSION_ORDER = (
    "NamespaceLifecycle",
    "LimitRanger",
    "ServiceAccount",
    "NodeRestriction",
    "TaintNodesByCondition",
    "Priority",
    "DefaultTolerationSeconds",
    "DefaultStorageClass",
    "StorageObjectInUseProtection",
    "PersistentVolumeClaimResize",
    "RuntimeClass",
    "DefaultIngressClass",
    "PodSecurity",
    "PodTopologyLabels",
    "NodeDeclaredFeatureValidator",
    "PodResizeValidator",
    "MutatingAdmissionPolicy",
    "MutatingAdmissionWebhook",
    "ValidatingAdmissionPolicy",
    "ValidatingAdmissionWebhook",
    "ResourceQuota",
)
"""The default admission plugins. ResourceQuota is last, because it counts the result of the others."""


class ServerKeys(Protocol):
    """The cluster's certificates as the API server needs them. The values change with renewals and rotations."""

    ca_certificate: str
    """The certificates (PEM) by which clients verify the server."""
    client_authorities: str
    """The authorities (PEM) whose client certificates are accepted."""
    founding_authority: str
    """The first authority (PEM), which identifies the cluster."""
    expiries: dict[str, float]
    """The Unix time at which each certificate expires, by its name."""
    retired_issuers: set[object]
    """The subjects of retired authorities, whose clients may still have open connections."""
    retirement_listeners: list[Callable[[set[object]], None]]
    """Called after a key was retired, with the subjects of the authorities that remain."""


class ServerIdentity(NamedTuple):
    hostname: str
    member: int = 0
    """The number of the server's store member; 0 if the store has only one member."""


@dataclass(frozen=True, slots=True)
class ServerConfig:
    """The settings of an API server. Changing a setting needs a new server; only the files of authentication,
    authorization and static admission are reloaded."""

    warns_of_host_network: bool = field(default=False, kw_only=True)
    """Set in a cluster of ``podium kind`` that has several nodes."""
    cluster_cidr: str = field(default="", kw_only=True)
    """The setting ``clusterCIDR``, which joining machines need for their routes."""
    service_cidr: str = "10.96.0.0/16"
    node_port_first: int = 30000
    node_port_last: int = 32767
    cluster_domain: str = "cluster.local"
    issuer: str = "https://kubernetes.default.svc.cluster.local"
    audiences: tuple[str, ...] = ("https://kubernetes.default.svc.cluster.local",)
    features: Features = field(default_factory=Features)
    """The emulated version of Kubernetes, the feature gates and the served resources."""
    git_commit: str = "0000000000000000000000000000000000000000"
    build_date: str = "2026-01-01T00:00:00Z"
    read_identity: Callable[[], tuple[str, Incarnation | None]] = lambda: ("", None)
    """Returns the ID and the incarnation of the cluster, as far as they are known."""
    anonymous: bool = True
    authentication: AuthenticationConfiguration | None = None
    """Issuers of tokens, and the paths that are open to callers without credentials."""
    authentication_file: str = ""
    """The file that ``authentication`` was read from. The server reloads it when it changes."""
    token_webhook: tuple[WebhookService, float, str] | None = None
    """The webhook that authenticates bearer tokens, and the number of seconds for which its responses are cached."""
    static_tokens: StaticTokenReader | None = None
    """The tokens of ``--token-auth-file``."""
    authorizers: Authorizers | None = None
    """The authorizers for callers over HTTPS; None means the node authorizer and RBAC."""
    authorization_file: str = ""
    """The file that ``authorizers`` was read from. The server reloads it when it changes."""
    bootstrap_tokens: bool = True
    """Whether Secrets of the type ``bootstrap.kubernetes.io/token`` authenticate."""
    admission: tuple[str, ...] = ADMISSION_ORDER
    enforces_quota_spec: bool = True
    """Whether a quota's ``spec.hard`` applies at once. Otherwise ``status.hard`` applies, which a controller writes."""
    pod_security: PodSecuritySettings = NO_SETTINGS
    static_admission: tuple[StaticManifests, ...] = ()
    """The webhooks and policies from files. The server reloads the files when they change."""
    identity: ServerIdentity | None = None
    """The identity under which the server publishes a Lease, unless its time is virtual; None means no Lease."""
    flags: Mapping[str, object] = field(default_factory=dict, compare=False)
    """The settings that were given as flags of kube-apiserver, for ``/flagz``."""
    advertise_address: str = "127.0.0.1"
    advertise_port: int = 6443
    keys: ServerKeys | None = None
    """The cluster's current authorities; None if the cluster has none."""
    joins_updates: bool = True
    """Whether the store can commit several updates of one object together. An etcd cannot."""
    on_etcd: bool = False
    """Whether the store is an etcd, which others may read."""
    encrypts_secrets: bool = False
    """Whether the cluster has ``encryptionKeys``, so that its nodes must keep Secrets off their disks."""
    several: bool = False
    """Whether other API servers may serve the same store."""
    seats: int = 600
    """The limit on concurrent HTTPS requests, which the priority levels share. 0 disables flow control."""
    event_ttl_seconds: float = 3600.0
    authorize: bool = True
    front_proxy: FrontProxy | None = None
    """The certificates for requests to aggregated API servers."""
    reuse_equal_writes: bool = True
    """Whether writes that differ only in name, uid or address share one computed result (``writes.template_cache``),
    and whether repeated writes that change nothing skip their stages (``writes.no_op_cache``)."""

    audit: AuditSettings | None = None
    """The settings of the audit log; None if nothing is recorded."""
    node_runtime: str = ""
    """The runtime of the cluster's nodes, for warnings about what they lack. Empty if the server runs alone."""
    find_policy_gap: Callable[[], str] | None = None
    """Returns why the cluster's real nodes do not enforce NetworkPolicies, or ""."""

    @property
    def git_version(self) -> str:
        """The Kubernetes release whose API is served; clients compare major and minor with their own."""
        return format_git_version(self.features.minor)

    @property
    def major(self) -> str:
        return self.git_version.lstrip("v").split(".")[0]

    @property
    def minor(self) -> str:
        return self.git_version.lstrip("v").split(".")[1]
