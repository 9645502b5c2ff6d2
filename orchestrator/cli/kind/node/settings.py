"""Translates the configuration that kind writes for kubeadm. Each setting takes effect, gets a note, or is refused."""

from contextlib import suppress
from dataclasses import dataclass, field
from ipaddress import ip_address
from typing import Any
from urllib.parse import urlsplit

from orchestrator.api.features.gates import parse_version
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.cli.kind import kubeadm
from orchestrator.cli.kind.kubeadm import Document
from orchestrator.cli.kind.plan import ClusterPlan, NodePlan
from orchestrator.cli.kind.translation import CONTROL_PLANE_LABEL, EXCLUDE_LABEL, check_plan, set_service_range
from orchestrator.cluster.config import DEFAULT_PORT
from orchestrator.cluster.nodes.metrics_addresses import USUAL_PORTS
from orchestrator.kubelet.settings import PathMapping
from orchestrator.version import DEFAULT_MINOR

SOCKET = "unix:///run/containerd/containerd.sock"
OWN_IMAGE = "use kind's own node image"
KIND_DEFAULTS: Document = {
    "ClusterConfiguration": {"controllerManager": {"extraArgs": {"enable-hostpath-provisioner": "true"}}},
    "InitConfiguration": {"localAPIEndpoint": {"bindPort": DEFAULT_PORT}, "nodeRegistration": {"criSocket": SOCKET}},
    "JoinConfiguration": {
        "discovery": {"bootstrapToken": {"unsafeSkipCAVerification": True}},
        "nodeRegistration": {"criSocket": SOCKET},
    },
    "KubeletConfiguration": {"cgroupDriver": "systemd", "cgroupRoot": "/kubelet", "failSwapOn": False},
    "KubeProxyConfiguration": {"mode": "iptables", "iptables": {"minSyncPeriod": "1s"}, "conntrack": {"maxPerCore": 0}},
}
"""What kind writes for every cluster, and Podium needs no setting for. Only other values get a note or a refusal."""
KUBELET_DEFAULTS = {
    "staticPodPath": "/etc/kubernetes/manifests",
    "seccompDefault": False,
    "enableSystemLogHandler": True,
}
"""The settings in which a kubelet on kind differs from Podium's defaults."""


@dataclass
class NodeSetup(ClusterPlan):
    """The plan of one node. ``nodes`` has only that node."""

    provider_id: str = ""
    tokens: list[str] = field(default_factory=list)
    endpoint: str = ""
    """The ``HOST:PORT`` at which the nodes reach the API."""

    @property
    def domain(self) -> str:
        return str(self.settings.get("clusterDomain", "cluster.local"))

    @property
    def service_range(self) -> str:
        return str(self.settings["serviceCIDR"])

    def build_settings(self) -> Document:
        kubelet = KUBELET_DEFAULTS | self.nodes[0].kubelet
        return {"runtime": "cri", "apiserver": self.apiserver, "kubelet": kubelet, **self.settings}


def translate_node(documents: Document, host_name: str, version: str, *, is_worker: bool) -> NodeSetup:
    """``documents`` has the documents of the file by their kinds. ``version`` is that of the image."""
    plan = NodeSetup([node := NodePlan(host_name, mounts=[PathMapping("/", "/")])])
    documents = _remove_defaults(plan, documents, KIND_DEFAULTS)
    if (minor := parse_version(version.partition("-")[0])) != DEFAULT_MINOR:
        plan.apiserver["emulated-version"] = f"1.{minor}"
    own = documents.get("JoinConfiguration" if is_worker else "InitConfiguration", {})
    proxy = documents.get("KubeProxyConfiguration", {})
    _set_metrics_address(plan, "kube-proxy", _pop(proxy, "metricsBindAddress"))
    if is_worker:
        plan.endpoint = str(_pop(own, "discovery.bootstrapToken.apiServerEndpoint"))
        plan.tokens = [str(_pop(own, "discovery.bootstrapToken.token"))]
    else:
        _translate_control_plane(plan, own, documents.get("ClusterConfiguration", {}), version)
        kubeadm.translate_kubelets(plan, {"featureGates": proxy.pop("featureGates", None)})
        kubeadm.dismiss_settings(plan, "KubeProxyConfiguration", proxy)
    kubeadm.translate_kubelets(plan, documents.get("KubeletConfiguration", {}))
    _translate_registration(plan, own)
    node.kubelet["labels"] = node.kubelet.get("labels", {}) | node.labels
    node.labels = {} if is_worker else {CONTROL_PLANE_LABEL: "", EXCLUDE_LABEL: ""}  # No node may set these itself.
    if not plan.refusals:
        check_plan(plan)
    return plan


def _remove_defaults(plan: ClusterPlan, section: Document, defaults: Document) -> Document:
    """A copy of ``section`` without ``defaults``, in which the lists of arguments have become mappings."""
    remainder = {}
    for key, value in section.items():
        if str(key).endswith("xtraArgs"):
            value = kubeadm.read_mapping(plan, key, value)
        default = defaults.get(key)
        if value != default and key not in ("apiVersion", "kind", "metadata"):
            nested = default if isinstance(default, dict) else {}
            remainder[key] = _remove_defaults(plan, value, nested) if isinstance(value, dict) else value
    return remainder


def _pop(section: Any, path: str) -> Any:
    """Remove and return the setting at a path with dots; "" if it is not set."""
    key, _, rest = path.partition(".")
    if not isinstance(section, dict):
        return ""
    return _pop(section.get(key), rest) if rest else section.pop(key, "")


def _set_metrics_address(plan: NodeSetup, component: str, address: Any, port: Any = "") -> None:
    """``address`` may include a port. As with kubeadm, the default is the node's loopback address."""
    text, port = str(address or "127.0.0.1"), port or USUAL_PORTS[component]
    with suppress(ValueError):
        text = f"{format_url_host(str(ip_address(text)))}:{port}"
    plan.settings.setdefault("metricsAddresses", {})[component] = f"0.0.0.0{text}" if text.startswith(":") else text


def _translate_control_plane(plan: NodeSetup, init: Document, cluster: Document, version: str) -> None:
    plan.endpoint = str(_pop(cluster, "controlPlaneEndpoint"))
    host = urlsplit(f"//{plan.endpoint}").hostname or plan.nodes[0].name
    if host.endswith("-external-load-balancer"):
        reason = "a further control plane would get the cluster's keys with kind's join token, which is public"
        plan.refuse("nodes", reason, "give only one node the role control-plane")
    plan.settings |= {"listen": f"0.0.0.0:{DEFAULT_PORT}", "tlsSAN": [host], "systemPods": True}
    plan.settings["ingress"] = {"fallback": True}
    plan.nodes[0].kubelet["registerWithTaints"] = [{"key": CONTROL_PLANE_LABEL, "effect": "NoSchedule"}]
    for entry in _pop(init, "bootstrapTokens"):
        plan.tokens.append(str(_pop(entry, "token")))
        kubeadm.dismiss_settings(plan, "bootstrapTokens", entry)
    _pop(init, "localAPIEndpoint.advertiseAddress")
    _pop(cluster, "clusterName")
    if _pop(cluster, "kubernetesVersion") != version:
        plan.refuse("kubernetesVersion", f"this image has {version}", "build another with `podium node-image`")
    if _pop(cluster, "apiServer.extraArgs.bind-address") not in ("", "0.0.0.0", "::"):
        plan.refuse("apiServer.extraArgs.bind-address", "the API listens at all addresses of its node", "remove it")
    plan.settings["clusterCIDR"] = pods = str(_pop(cluster, "networking.podSubnet"))
    set_service_range(plan, str(_pop(cluster, "networking.serviceSubnet")))
    if ":" in pods.partition(",")[0]:
        plan.refuse("networking.ipFamily", "Podium's clusters have IPv4 as their first family", "use ipv4 or dual")
    for component, section in (("kube-controller-manager", "controllerManager"), ("kube-scheduler", "scheduler")):
        address, port = (_pop(cluster, f"{section}.extraArgs.{flag}") for flag in ("bind-address", "secure-port"))
        _set_metrics_address(plan, component, address, port)
    kubeadm.translate_cluster(plan, cluster)


def _translate_registration(plan: NodeSetup, document: Document) -> None:
    node = plan.nodes[0]
    node.name = str(_pop(document, "nodeRegistration.name") or node.name)
    plan.provider_id = str(_pop(document, "nodeRegistration.kubeletExtraArgs.provider-id"))
    _pop(document, "nodeRegistration.kubeletExtraArgs.node-ip")  # The service finds the address at each start.
    for phase in _pop(document, "skipPhases"):
        if phase == "addon/kube-proxy":
            plan.refuse("networking.kubeProxyMode", "Podium's Service proxy cannot be replaced", OWN_IMAGE)
        elif phase != "preflight":
            plan.refuse(f"skipPhases {phase}", "Podium cannot leave out this phase", OWN_IMAGE)
    kubeadm.translate_registration(plan, node, document, is_alone=False)
