"""The settings of a cluster: one frozen record, filled from the command line, a YAML file or an embedder."""

from __future__ import annotations

import ipaddress
import re
from dataclasses import dataclass, field, fields, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from orchestrator.apimachinery.addresses import format_url_host, parse_address_pool, parse_networks
from orchestrator.cluster.backup_policy import BackupPolicy, parse_backup_policy
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.etcd_settings import format_etcd_settings, parse_etcd_settings
from orchestrator.cluster.ingress_settings import IngressSettings, parse_ingress_settings
from orchestrator.cluster.network.port_mappings import PortMapping, parse_port_mapping
from orchestrator.cluster.nodes.metrics_addresses import check_metrics_addresses
from orchestrator.store.archive.retention import MIN_BYTES, MIN_SECONDS, ArchiveRetention
from orchestrator.store.etcd_backend.settings import EtcdSettings

if TYPE_CHECKING:
    from orchestrator.machine_network.ranges import Pool
    from orchestrator.scheduler.configuration import SchedulerConfiguration

RUNTIMES = ("auto", "docker", "cri", "process", "simulated")
TOOLS_BY_API_GROUP = {"kind.x-k8s.io": "kind", "kind.sigs.k8s.io": "kind", "k3d.io": "k3d"}
"""Other tools whose configuration files users pass to ``--config``."""
DEFAULT_PORT = 6443
NO_ADDRESSES = "none"
ETCD_SCHEME = "etcd://"
MACHINE_PREFIXES = {4: 24, 6: 64}
"""For each IP version, the prefix length of a machine's part of ``clusterCIDR``, as in kube-controller-manager."""
MAX_NODES = 20_000
"""Limit of simulated nodes in one process, far above the largest cluster measured."""


@dataclass(frozen=True, slots=True)
class ClusterConfig:
    """The settings of a cluster.

    Without ``data_dir`` all state is in memory. Without ``listen`` there is no HTTPS port.
    """

    data_dir: Path | None = None
    """The directory that stores the cluster's state. The daemon's default is ``~/.podium``."""
    listen: tuple[str, int] | None = None
    """The ``HOST:PORT`` of the API server. The daemon's default is the port of the last start at 127.0.0.1.

    A new cluster without a name takes port 6443 if that port is free, and every other new cluster takes a free port.
    ``[::]:6443`` listens on every IPv4 and IPv6 address.
    """
    nodes: int = 1
    """The number of nodes on this machine."""
    runtime: str = "auto"
    """What runs containers: ``auto``, ``docker``, ``cri``, ``process`` or ``simulated``."""
    images: dict[str, list[str]] = field(default_factory=dict)
    """For the process runtime: the program and arguments that each image name stands for."""
    registry_mirrors: dict[str, list[str]] = field(default_factory=dict)
    """For the docker and cri runtimes: for each registry host, the mirrors that are tried before the registry.

    The host ``*`` stands for all other registries.
    """
    container_runtime_endpoint: str = ""
    """For the cri runtime: the runtime's socket, such as ``unix:///run/containerd/containerd.sock``.

    The default is the environment variable ``CONTAINER_RUNTIME_ENDPOINT``, or the usual socket of containerd or CRI-O.
    """
    behaviours: list[dict[str, Any]] = field(default_factory=list)
    """For the simulated runtime: rules that define how containers behave. The first matching rule applies."""
    service_cidr: str = "10.96.0.0/12"
    """The range of ClusterIPs: one network, or an IPv4 and an IPv6 network separated by a comma (dual stack).

    If this machine or one of its clusters uses a part of the default range, a new cluster takes a free network. Without
    root, the daemon takes a network in 127.96.0.0/12, or on Docker in 10.160.0.0/11.
    """
    pod_cidr: str = ""
    """The range of the pod addresses on this machine, with an optional second range for IPv6.

    By default, a daemon that runs as root chooses an unused network, and so does another with pasta. Other process
    pods get loopback addresses. A range in 127.0.0.0/8 always means loopback. Pods in Docker's default network keep
    that network's range.
    """
    load_balancer_addresses: str = ""
    """The IPv4 addresses at which other machines reach Services of type LoadBalancer.

    Give ranges such as ``192.168.1.240-192.168.1.250`` or networks, separated by commas. By default, a LoadBalancer
    Service uses its ClusterIP. ``none`` leaves all Services to a load balancer that you install.
    """
    cluster_domain: str = "cluster.local"
    """The domain of cluster DNS."""
    scheduler: SchedulerConfiguration | None = None
    """A KubeSchedulerConfiguration, or the path of such a file. By default, all installed plugins run."""
    member: int = 0
    """The number of this store member, counted from 1; 0 if the store has only one member."""
    members: dict[int, str] = field(default_factory=dict)
    """The addresses (``tcp://host:port``) at which the founding members reach each other, including this one."""
    store: str = ""
    """``etcd://HOST:PORT[,HOST:PORT...]`` stores the cluster in an existing etcd instead of the data directory."""
    etcd: EtcdSettings = field(default_factory=EtcdSettings, kw_only=True)
    """TLS, authentication and compaction of the etcd in ``store``."""
    encryption_keys: Path | None = None
    """A file with the keys that encrypt Secrets on disk. A missing file is created. By default, nothing is encrypted.
    """
    place: dict[str, str] = field(default_factory=dict)
    """The components that run in worker processes, such as ``scheduler: worker``, or ``none`` for one process.

    By default, a daemon with 100 nodes or more runs its controllers and its scheduler in a worker process, if a second
    core is free at the start and the daemon is not one of several members. With simulated nodes and four free cores,
    such a daemon uses ``api-server: each``, unless it has an audit log, ``delays`` or an etcd. With five, and
    without static pods, the controllers of workloads get a third worker, and the kubelets join the other controllers.
    The limits of its cgroup count: one worker needs 768 MiB of memory, ``api-server: each`` 1.75 GiB, and the third
    worker 2.25 GiB.

    With ``api-server: each``, each worker process validates and admits the writes of its own components. If no
    component is placed, the daemon starts one worker, two if three cores are free, or three as above. This value
    cannot be combined with an audit log.
    """
    apiserver: dict[str, Any] = field(default_factory=dict)
    """Settings of the API server, named like the flags of kube-apiserver."""
    kubelet: dict[str, Any] = field(default_factory=dict)
    """Settings of all nodes or of single nodes, named like the fields of KubeletConfiguration."""
    kubelet_ports: bool | None = None
    """Whether each node serves the kubelet API on an HTTPS port.

    By default, only the real (not simulated) nodes of a daemon serve the kubelet API.
    """
    tls_names: tuple[str, ...] = ()
    """Additional host names and addresses for the certificate of the API server.

    With ``listen: 0.0.0.0:6443``, the certificate already contains the names and addresses of the machine.
    """
    joins: bool = False
    """Whether this member joins an existing control plane. The member has no vote until the group has added it."""
    history: ArchiveRetention | None = None
    """How much of the history of changes to record in the data directory, or ``off``.

    The daemon's default is ``{age: 24h, size: 1Gi}``. An embedded cluster records nothing by default.
    """
    node_name: str = ""
    """The name of this process's only node, if it has joined a cluster (``daemon.joining``). Empty: nodes are
    numbered."""
    node_address: str = ""
    """An IPv4 address of this machine, which becomes the InternalIP of a server's only node.

    By default, each node of a server gets an address that only the machines of the cluster reach.
    """
    kernel: bool = False
    """Whether routes and other kernel state may be changed. Only the daemon does this."""
    faults: bool | None = None
    """Whether administrators may inject faults into the daemon. By default, only the simulated runtime allows faults.
    """
    backup: BackupPolicy | None = None
    """Where backups go, and the schedule on which the daemon creates them."""
    node_prefix: str = ""
    """The prefix of the numbered node names on this machine. The default is ``node``, or ``node-N`` for member N."""
    machine_address: str = ""
    """The IP address at which other machines reach this member. The daemon finds it at every start."""
    ingress_allowed_networks: tuple[ipaddress.IPv4Network | ipaddress.IPv6Network, ...] = ()
    """The loopback and link-local networks that the backends of Ingresses and Gateways may be in."""
    ingress: IngressSettings = field(default_factory=IngressSettings, kw_only=True)
    """Further classes that the built-in Ingress router serves, and its ports. ``enabled: false`` turns it off.

    With ``fallback: true``, the router has no IngressClass. It serves the Ingresses that name no class, ``nginx`` or
    ``traefik``, and gives up those Ingresses and its ports while another controller has an IngressClass.
    """
    name: str = field(default="", kw_only=True)
    """The name of the cluster, which ``podium up NAME`` sets. A named cluster gets addresses of its own."""
    manifests: tuple[Path, ...] = field(default=(), kw_only=True)
    """Files and folders of manifests that the daemon applies, besides those in ``data_dir/manifests``."""
    local_registry: str = field(default="", kw_only=True)
    """The ``HOST:PORT`` of a registry for development images, which the daemon announces to Tilt and Skaffold."""
    dns: dict[str, dict[str, list[str]]] = field(default_factory=dict, kw_only=True)
    """Additions to cluster DNS: ``hosts`` maps names and wildcards to addresses, and ``forward`` maps zones to name
    servers. The servers of ``upstream`` in the file, or of the zone ``.``, replace those of the machine."""
    expose_host_ports: bool | None = field(default=None, kw_only=True)
    """Whether the first node's host ports also answer at the network address in ``listen``.

    The default of a new cluster is true. An upgrade does not change a cluster's default.
    """
    delays: bool = field(default=False, kw_only=True)
    """For tests: whether writes take effect as late as they usually do in Kubernetes. It implies ``faults``."""
    port_mappings: tuple[PortMapping, ...] = field(default=(), kw_only=True)
    """Ports of the machine that lead to a NodePort or a host port of a node with real containers.

    The default ``listenAddress`` is 127.0.0.1, and the default ``protocol`` is TCP. With this setting, host ports no
    longer answer at 127.0.0.1 by themselves.
    """
    system_pods: bool = field(default=False, kw_only=True)
    """Whether kube-system has pods that stand in for the control plane, CoreDNS and kube-proxy."""
    metrics_addresses: dict[str, str] = field(default_factory=dict, kw_only=True)
    """The ``IP:PORT`` at which ``kube-scheduler``, ``kube-controller-manager`` and ``kube-proxy`` serve their own
    metrics. By default, only ``kube-proxy`` has a port, which is 127.0.0.1:10249."""
    cluster_cidr: str = field(default="", kw_only=True)
    """The range of the pod addresses on all machines, with an optional second range for IPv6.

    Each machine gets a /24 and a /64, and the server takes the first ones. By default, each machine gets a /20 of
    10.240.0.0/12.
    """

    @property
    def workers(self) -> list[str]:
        """The names of the worker processes."""
        if not self.place:
            return []
        from orchestrator.cluster.placement import list_workers  # imported late: it lists all controllers

        return list_workers(self.place)

    def __post_init__(self) -> None:
        if self.place:
            object.__setattr__(self, "place", placement(self.place))
        if "api-server" in self.place and self.apiserver.get("audit-policy-file"):
            reason = "api-server=each cannot be combined with an audit log, which only one API server can write"
            raise ConfigError("place", reason)
        if self.runtime not in RUNTIMES:
            raise ConfigError("runtime", f"expected one of {', '.join(RUNTIMES)}, found {self.runtime!r}")
        if "@" in self.store:
            raise ConfigError("store", "expected no credentials in the URL; set etcd.user and etcd.passwordFile")
        if self.store and not self.etcd_endpoints:
            raise ConfigError("store", f"expected etcd://HOST:PORT[,HOST:PORT...], found {self.store!r}")
        if not 0 <= self.nodes <= MAX_NODES:
            raise ConfigError("nodes", f"expected 0 to {MAX_NODES}, found {self.nodes}")
        if bool(self.member) != bool(self.members) or (self.member and self.member not in self.members):
            raise ConfigError("members", f"expected them to name member {self.member}, found {sorted(self.members)}")
        if self.node_prefix and not re.fullmatch(r"[a-z0-9][-a-z0-9]{0,50}", self.node_prefix):
            raise ConfigError("nodePrefix", f"expected lower-case letters, digits and '-', found {self.node_prefix!r}")
        if self.local_registry and not re.fullmatch(r"([\w.-]+|\[[\da-fA-F:]+\])(:\d{1,5})?", self.local_registry):
            raise ConfigError("localRegistry", f"expected a host such as localhost:5001, found {self.local_registry!r}")
        for zone in self.dns.get("forward", ()):
            if f".{zone}".endswith(f".{self.cluster_domain}"):
                raise ConfigError("dns.forward", f"expected a zone outside of {self.cluster_domain}, found {zone!r}")
        if self.history and self.data_dir is None:
            raise ConfigError("history", "expected a data directory to record it in")
        services = _parse_networks("serviceCIDR", self.service_cidr, "10.96.0.0/12", any_order=not self.nodes)
        if self.cluster_cidr:
            object.__setattr__(self, "pod_cidr", self._choose_pod_ranges(services))
        pods = _parse_networks("podCIDR", self.pod_cidr, "10.244.0.0/16") if self.pod_cidr else ()
        if len(pods) > len(services):
            raise ConfigError("podCIDR", "expected one range, because serviceCIDR has no second one for IPv6")

        self._check_balancer_pool(services)

    def _choose_pod_ranges(self, services: tuple[Any, ...]) -> str:
        """Check ``clusterCIDR``, and return this machine's part."""
        pools = _parse_networks("clusterCIDR", self.cluster_cidr, "10.244.0.0/16")
        if len(pools) > len(services):
            raise ConfigError("clusterCIDR", "expected one range, because serviceCIDR has no second one for IPv6")
        for pool in pools:
            longest = MACHINE_PREFIXES[pool.version]
            if not longest - 16 <= pool.prefixlen <= longest:
                raise ConfigError("clusterCIDR", f"expected a prefix from /{longest - 16} to /{longest}, found {pool}")
        return self.pod_cidr or ",".join(f"{pool[0]}/{MACHINE_PREFIXES[pool.version]}" for pool in pools)

    def _check_balancer_pool(self, services: tuple[Any, ...]) -> None:
        try:
            pool = self.balancer_pool
        except ValueError:
            text = f"expected addresses such as 192.168.1.240-192.168.1.250, found {self.load_balancer_addresses!r}"
            raise ConfigError("loadBalancerAddresses", text) from None
        if any(
            service_network.version == 4 and service_network.overlaps(pool_network)
            for service_network in services
            for pool_network in pool
        ):
            text = f"expected addresses outside of serviceCIDR, found {self.load_balancer_addresses!r}"
            raise ConfigError("loadBalancerAddresses", text)

    @property
    def balancer_pool(self) -> tuple[ipaddress.IPv4Network, ...]:
        return () if (text := self.load_balancer_addresses) in ("", NO_ADDRESSES) else parse_address_pool(text)

    @property
    def service_ipv6(self) -> ipaddress.IPv6Network | None:
        """The IPv6 range of Services; None in a single-stack cluster."""
        return _find_ipv6_network(self.service_cidr) if "," in self.service_cidr else None

    @property
    def pod_pool(self) -> Pool | None:
        """The IPv4 ranges of ``clusterCIDR``, if that is set."""
        if not self.cluster_cidr:
            return None
        from orchestrator.machine_network.ranges import Pool

        return Pool(str(parse_networks(self.cluster_cidr)[0]), MACHINE_PREFIXES[4])

    @property
    def pod_ipv4(self) -> ipaddress.IPv4Network | None:
        return ipaddress.IPv4Network(self.pod_cidr.partition(",")[0].strip()) if self.pod_cidr else None

    @property
    def pod_ipv6(self) -> ipaddress.IPv6Network | None:
        return _find_ipv6_network(self.pod_cidr) if "," in self.pod_cidr else None

    @property
    def etcd_endpoints(self) -> list[str]:
        """The addresses of the etcd in ``store``; empty if the store's own log is used."""
        return (
            self.store.removeprefix(ETCD_SCHEME).split(",")
            if self.store.startswith(ETCD_SCHEME) and self.store != ETCD_SCHEME
            else []
        )


def _parse_networks(setting: str, text: str, example: str, *, any_order: bool = False) -> tuple[Any, ...]:
    """Parse one IPv4 network, or an IPv4 and an IPv6 network for dual stack. ``any_order`` allows IPv6 first."""
    try:
        networks = parse_networks(text)
    except ValueError:
        networks = ()
    versions = [network.version for network in networks]
    if versions in ([4], [4, 6]) or (any_order and versions == [6, 4]):
        return networks
    dual_stack_hint = "and for dual stack an IPv6 one after a comma"
    raise ConfigError(setting, f"expected an IPv4 network such as {example}, {dual_stack_hint}, found {text!r}")


def _find_ipv6_network(text: str) -> ipaddress.IPv6Network | None:
    return next((network for network in parse_networks(text) if isinstance(network, ipaddress.IPv6Network)), None)


FIELDS_BY_YAML_NAME = {
    "dataDir": "data_dir",
    "encryptionKeys": "encryption_keys",
    "serviceCIDR": "service_cidr",
    "podCIDR": "pod_cidr",
    "clusterCIDR": "cluster_cidr",
    "nodeIP": "node_address",
    "loadBalancerAddresses": "load_balancer_addresses",
    "clusterDomain": "cluster_domain",
    "ingressAllowedNetworks": "ingress_allowed_networks",
    "kubeletPorts": "kubelet_ports",
    "registryMirrors": "registry_mirrors",
    "containerRuntimeEndpoint": "container_runtime_endpoint",
    "exposeHostPorts": "expose_host_ports",
    "tlsSAN": "tls_names",
    "nodePrefix": "node_prefix",
    "localRegistry": "local_registry",
    "portMappings": "port_mappings",
    "systemPods": "system_pods",
    "metricsAddresses": "metrics_addresses",
}
"""Settings whose name in the YAML file differs from the field's."""


def parse_listen(text: str) -> tuple[str, int]:
    """Parse ``HOST:PORT``, ``:PORT`` or ``HOST`` (``[::1]:6443`` for IPv6)."""
    host, colon, port = text.rpartition(":")
    if not colon or "]" in port:
        host, port = text, str(DEFAULT_PORT)
    if not port.isdigit() or not 0 <= int(port) <= 65535:
        raise ConfigError("listen", f"expected HOST:PORT with a port from 0 to 65535, found {text!r}")
    return host.strip("[]") or "127.0.0.1", int(port)


def load(path: Path, base: ClusterConfig) -> ClusterConfig:
    """Return ``base`` with the settings of the YAML file at ``path``. Raises ConfigError, whose message names the
    file."""
    document = read_yaml_mapping("config", path)
    try:
        return replace(base, **settings(document, path.parent))
    except ConfigError as error:
        from orchestrator.api.files import positions, syntax

        steps = [int(step) if step.isdecimal() else step for step in re.findall(r"[^.\[\]]+", error.setting)]
        if steps and steps[0] in document:
            line = positions.locate_field(syntax.decode_text(path.read_bytes()), (0, *steps)).line
            error.args = (f"{path}: line {line}: {error}",)
        raise


def read_yaml_mapping(setting: str, path: Path) -> dict[str, Any]:
    from orchestrator.api.files.syntax import FileSyntaxError, describe_document, load_yaml_document

    try:
        document = load_yaml_document(path.read_bytes()) or {}
    except OSError as error:
        raise ConfigError(setting, f"cannot read {path}: {error.strerror}") from error
    except FileSyntaxError as error:
        raise ConfigError(setting, f"{path} is not YAML: {error}") from error
    if not isinstance(document, dict):
        raise ConfigError(setting, f"{path}: expected a mapping of settings, found {describe_document(document)}")
    if tool := TOOLS_BY_API_GROUP.get(str(document.get("apiVersion")).partition("/")[0]):
        advice = 'see the page "Switch from kind, envtest or mocks" in the manual'
        advice = "pass it to `podium kind create cluster --config`" if tool == "kind" else advice
        raise ConfigError(setting, f"{path} is a {tool} configuration file, which this option does not read; {advice}")
    return document


def settings(document: dict[str, Any], folder: Path = Path()) -> dict[str, Any]:
    """The arguments of ``ClusterConfig`` for a document of settings, with their types checked.

    ``folder`` is the base of relative paths in the document.
    """
    fields_by_name = {
        name: name for name in (f.name for f in fields(ClusterConfig)) if name not in FIELDS_BY_YAML_NAME.values()
    } | FIELDS_BY_YAML_NAME
    for internal_field in ("kernel", "node_name", "machine_address"):
        fields_by_name.pop(internal_field)
    arguments: dict[str, Any] = {}
    for name, value in document.items():
        if name not in fields_by_name:
            raise ConfigError(str(name), f"no such setting; there are {', '.join(sorted(fields_by_name))}")
        arguments[fields_by_name[name]] = parse_setting(name, value, folder)
    return arguments


def parse_setting(name: str, value: Any, folder: Path) -> Any:
    if name == "scheduler":
        return scheduler(value, folder)
    if name == "listen":
        return parse_listen(str(value))
    if name in ("dataDir", "encryptionKeys"):
        return resolve_path(expect_type(name, value, str), folder)
    if name == "backup":
        return parse_backup_policy(expect_type(name, value, dict), folder)
    if name == "manifests":
        paths = value if isinstance(value, list) else [value]
        return tuple(resolve_path(expect_type(name, path, str), folder) for path in paths)
    if name == "place":
        return placement(value)
    if name == "images":
        return {image: parse_image_command(image, program) for image, program in expect_type(name, value, dict).items()}
    if name == "registryMirrors":
        return {host: parse_mirrors(host, hosts) for host, hosts in expect_type(name, value, dict).items()}
    if name == "behaviours":
        return [check_behaviour_rule(number, rule) for number, rule in enumerate(expect_type(name, value, list))]
    if name == "apiserver":
        return parse_apiserver_flags(expect_type(name, value, dict), folder)
    if name == "etcd":
        return parse_etcd_settings(expect_type(name, value, dict), folder)
    if name == "dns":
        from orchestrator.cluster.network.dns_settings import parse_dns_settings

        return parse_dns_settings(expect_type(name, value, dict))
    if name == "kubelet":
        from orchestrator.cluster.kubelet_settings import validate_section

        return validate_section(expect_type(name, value, dict), folder)
    if name == "ingress":
        return parse_ingress_settings(expect_type(name, value, dict))
    if name == "ingressAllowedNetworks":
        return parse_network_list(name, value)
    if name == "portMappings":
        entries = enumerate(expect_type(name, value, list))
        return tuple(parse_port_mapping(f"{name}[{index}]", expect_type(name, entry, dict)) for index, entry in entries)
    if name == "metricsAddresses":
        return check_metrics_addresses(expect_type(name, value, dict))
    if name == "tlsSAN":
        return parse_tls_names(value)
    if name == "joins":
        return bool(value)
    if name in ("kubeletPorts", "exposeHostPorts", "faults", "delays", "systemPods"):
        return expect_bool(name, value)
    if name == "history":
        return parse_history(value)
    if name == "members":
        return {
            int(number): expect_type(name, address, str) for number, address in expect_type(name, value, dict).items()
        }
    return expect_type(name, value, int if name in ("nodes", "member") else str)


def resolve_path(text: str, folder: Path) -> Path:
    """The absolute path for a setting of the configuration file in ``folder``."""
    return (folder / Path(text).expanduser()).absolute()


def parse_network_list(name: str, value: Any) -> tuple[ipaddress.IPv4Network | ipaddress.IPv6Network, ...]:
    try:
        return tuple(ipaddress.ip_network(str(text)) for text in expect_type(name, value, list))
    except ValueError as error:
        raise ConfigError(name, f"expected a list of networks such as 127.0.0.1/32, found {value!r}") from error


def parse_tls_names(value: Any) -> tuple[str, ...]:
    """One host name or address, or a list of them."""
    names = [value] if isinstance(value, str) else expect_type("tlsSAN", value, list)
    for name in names:
        if not isinstance(name, str) or not name or any(character in name for character in " /@"):
            raise ConfigError("tlsSAN", f"expected a host name or an address, found {name!r}")
    return tuple(names)


def parse_history(value: Any) -> ArchiveRetention | None:
    """Parse the setting ``history``: ``off``, or how much of the recorded history to keep: ``{"age": "24h", "size":
    "1Gi"}``."""
    if value is False or value == "off":  # YAML parses an unquoted ``off`` as False.
        return None
    from orchestrator.apimachinery.durations import parse_duration_with_days
    from orchestrator.apimachinery.quantity import Quantity, QuantityError

    section = expect_type("history", value, dict)
    unknown = sorted(set(section) - {"age", "size"})
    if unknown:
        raise ConfigError(f"history.{unknown[0]}", "no such setting; there are age, size")
    defaults = ArchiveRetention()
    try:
        seconds = parse_duration_with_days(str(section["age"])) if "age" in section else defaults.seconds
        size = Quantity.parse(section["size"]).value() if "size" in section else defaults.bytes
    except (ValueError, QuantityError) as error:
        raise ConfigError("history", f"expected an age such as 24h and a size such as 1Gi: {error}") from error
    if seconds < MIN_SECONDS:
        raise ConfigError("history.age", f"expected at least {MIN_SECONDS / 60:.0f}m, found {section['age']}")
    if size < MIN_BYTES:
        raise ConfigError("history.size", f"expected at least {MIN_BYTES >> 20}Mi, found {section['size']}")
    return ArchiveRetention(seconds, size)


def scheduler(value: Any, folder: Path) -> SchedulerConfiguration:
    """Read a KubeSchedulerConfiguration, given directly or as the path of a file relative to ``folder``."""
    from orchestrator.scheduler import configuration
    from orchestrator.scheduler.errors import ConfigurationError

    if isinstance(value, str):
        value = read_yaml_mapping("scheduler", resolve_path(value, folder))
    try:
        return configuration.read(expect_type("scheduler", value, dict))
    except ConfigurationError as error:
        raise ConfigError(f"scheduler.{error.field}", str(error).removeprefix(f"{error.field}: ")) from error


def parse_apiserver_flags(value: dict[str, Any], folder: Path) -> dict[str, Any]:
    """Read the API server's settings, and check the files that they name."""
    from orchestrator.apiserver.flags import FlagError, check_cluster_flags

    try:
        return check_cluster_flags(value, folder)
    except FlagError as error:
        raise ConfigError(f"apiserver.{error.flag}", str(error)) from error


def placement(value: Any) -> dict[str, str]:
    from orchestrator.cluster.placement import parse_placement, validate_placement

    if isinstance(value, str):
        return parse_placement(value)
    # The settings that releases up to 0.7.0 have stored, as in backups, call the HTTP server "door".
    placed = expect_type("place", value, dict)
    return validate_placement({"http-server" if part == "door" else part: placed[part] for part in placed})


def document(config: ClusterConfig) -> dict[str, Any]:
    """The document from which ``settings`` recreates ``config`` in another process, except ``kernel``."""
    optional = {
        "dataDir": config.data_dir and str(config.data_dir.expanduser().absolute()),
        "listen": config.listen and f"{format_url_host(config.listen[0])}:{config.listen[1]}",
        "podCIDR": config.pod_cidr,
        "clusterCIDR": config.cluster_cidr,
        "nodeIP": "" if config.node_name else config.node_address,
        "loadBalancerAddresses": config.load_balancer_addresses,
        "registryMirrors": config.registry_mirrors,
        "containerRuntimeEndpoint": config.container_runtime_endpoint,
        "scheduler": config.scheduler and config.scheduler.document,
        "store": config.store,
        "etcd": format_etcd_settings(config.etcd),
        "nodePrefix": config.node_prefix,
        "name": config.name,
        "manifests": [str(path) for path in config.manifests],
        "localRegistry": config.local_registry,
        "dns": config.dns,
        "portMappings": [mapping.to_document() for mapping in config.port_mappings],
        "systemPods": config.system_pods,
        "metricsAddresses": config.metrics_addresses,
        "tlsSAN": list(config.tls_names),
        "ingress": config.ingress.to_document(),
        "ingressAllowedNetworks": [str(network) for network in config.ingress_allowed_networks],
        "apiserver": config.apiserver,
        "kubelet": config.kubelet,
        "encryptionKeys": config.encryption_keys and str(config.encryption_keys.absolute()),
        "backup": config.backup and config.backup.to_document(),
        "history": config.history and {"age": f"{config.history.seconds}s", "size": config.history.bytes},
    }
    return {
        "nodes": config.nodes, "runtime": config.runtime, "images": config.images, "behaviours": config.behaviours,
        "serviceCIDR": config.service_cidr, "clusterDomain": config.cluster_domain, "place": config.place,
        **({"member": config.member, "members": config.members, "joins": config.joins} if config.member else {}),
        **({} if config.kubelet_ports is None else {"kubeletPorts": config.kubelet_ports}),
        **({} if config.expose_host_ports is None else {"exposeHostPorts": config.expose_host_ports}),
        **({} if config.faults is None else {"faults": config.faults}),
        **({"delays": True} if config.delays else {}),
        **{name: value for name, value in optional.items() if value},
    }  # fmt: skip


def parse_image_command(image: str, program: Any) -> list[str]:
    if isinstance(program, str):
        return [program]
    if isinstance(program, list) and program and all(isinstance(argument, str) for argument in program):
        return program
    raise ConfigError(f"images.{image}", f"expected a program or a list of words, found {program!r}")


def parse_mirrors(registry: str, hosts: Any) -> list[str]:
    """Validate the mirrors of a registry and return them as a list. A mirror is a host without a URL scheme."""
    mirror_hosts = [hosts] if isinstance(hosts, str) else hosts
    if (
        isinstance(mirror_hosts, list)
        and mirror_hosts
        and all(isinstance(host, str) and host and "://" not in host for host in mirror_hosts)
    ):
        return [host.rstrip("/") for host in mirror_hosts]
    example = "a host such as mirror.example:5000, or a list of them"
    raise ConfigError(f"registryMirrors.{registry}", f"expected {example}, found {hosts!r}")


def check_behaviour_rule(number: int, rule: Any) -> dict[str, Any]:
    """Check one rule for simulated containers."""
    from orchestrator.kubelet.runtime.behaviour import read_rule

    name = f"behaviours[{number}]"
    mapping: dict[str, Any] = expect_type(name, rule, dict)
    try:
        read_rule(mapping)
    except ValueError as error:
        raise ConfigError(name, str(error)) from error
    return mapping


def expect_bool(name: str, value: Any) -> bool:
    if not isinstance(value, bool):
        raise ConfigError(name, f"expected true or false, found {value!r}")
    return value


def expect_type(name: str, value: Any, kind: type) -> Any:
    if not isinstance(value, kind) or isinstance(value, bool):
        expected = {str: "text", int: "a whole number", dict: "a mapping", list: "a list"}.get(kind, kind.__name__)
        remedy = "; put it in quotes" if kind is str and isinstance(value, int | float) else ""
        raise ConfigError(name, f"expected {expected}, found {'nothing' if value is None else repr(value)}{remedy}")
    return value
