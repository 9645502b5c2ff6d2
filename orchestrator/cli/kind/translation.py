"""Translates a configuration of kind. Each field takes effect, gets a note, or is refused."""

import os
import re
from collections import Counter
from pathlib import Path

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apimachinery.names import check_label_key, check_label_value
from orchestrator.cli.clusters.feature_options import list_feature_warnings
from orchestrator.cli.kind import containerd, kubeadm, ports, tuning
from orchestrator.cli.kind.plan import VERSION_VARIABLE, ClusterPlan, NodePlan
from orchestrator.cli.kind.schema import Configuration, Mount, Networking, Node, format_scalar
from orchestrator.cluster.config import ClusterConfig, settings
from orchestrator.cluster.errors import ConfigError
from orchestrator.kubelet.settings import PathMapping
from orchestrator.version import DEFAULT_MINOR, NEWEST_MINOR, OLDEST_MINOR

CONTROL_PLANE_LABEL = "node-role.kubernetes.io/control-plane"
EXCLUDE_LABEL = "node.kubernetes.io/exclude-from-external-load-balancers"
DEFAULT_POD_RANGES = {"ipv4": "10.244.0.0/16", "dual": "10.244.0.0/16,fd00:10:244::/56"}
DEFAULT_SERVICE_RANGES = {"ipv4": "10.96.0.0/16", "dual": "10.96.0.0/16,fd00:10:96::/112"}
NODE_SOFTWARE_PATHS = (
    *("/etc/containerd", "/etc/ssl", "/etc/pki", "/usr/local/share/ca-certificates"),
    *("/var/lib/containerd", "/var/lib/etcd"),
)
"""With kind, mounts at these paths configure the programs of a node."""
KUBELET_LOGINS = "/var/lib/kubelet/config.json"


def translate(configuration: Configuration, name: str, image: str, *, is_root: bool, version: str = "") -> ClusterPlan:
    """``image`` replaces the image of every node, and ``version`` replaces the version of every image.

    ``is_root`` says whether the user may change the network.
    """
    plan = ClusterPlan()
    nodes = _name_nodes(configuration.nodes or [Node()], name)
    if not any(node.role == "control-plane" for node in nodes.values()):
        plan.refuse("nodes", "no node has the role control-plane", "add one")
        return plan
    if version:
        plan.apiserver["emulated-version"] = version
        plan.note(VERSION_VARIABLE, f"the cluster has the API of Kubernetes {version}, whatever the node images say")
    else:
        _translate_version(plan, {image or node.image for node in nodes.values()})
    _translate_networking(plan, configuration.networking, is_root=is_root)
    for gate, is_on in configuration.feature_gates.items():
        tuning.add_feature_gates(plan, f"{gate}={format_scalar(is_on)}")
    for api, value in configuration.runtime_config.items():
        plan.extend_flag("runtime-config", f"{api}={format_scalar(value)}")
    for node_name, node in nodes.items():
        plan.nodes.append(_translate_node(plan, node_name, node, is_alone=len(nodes) == 1))
    if sum(node.role == "control-plane" for node in nodes.values()) > 1:
        plan.note("nodes", "the control-plane nodes share one API server and one store")
    kubeadm.translate_patches(plan, configuration, list(nodes.values()))
    containerd.translate_patches(plan, configuration)
    ports.translate_port_mappings(plan, nodes)
    check_plan(plan)
    return plan


def _name_nodes(nodes: list[Node], cluster_name: str) -> dict[str, Node]:
    """The nodes by kind's names, with the control plane first."""
    counts, named = Counter[str](), {}
    for node in sorted(nodes, key=lambda node: node.role):
        counts[node.role] += 1
        named[f"{cluster_name}-{node.role}{counts[node.role] if counts[node.role] > 1 else ''}"] = node
    return named


def _translate_version(plan: ClusterPlan, images: set[str]) -> None:
    minors, example = set(), f"set {VERSION_VARIABLE}=1.{OLDEST_MINOR} to use that version instead"
    for image in sorted(filter(None, images)):
        match = re.fullmatch(r"(.+):v?1\.(\d+)(\.\d+\S*)?", image.partition("@")[0])
        if match is None:
            plan.refuse(f"image {image}", "Podium runs no node image, and this tag names no version", example)
        elif not OLDEST_MINOR <= int(match[2]) <= NEWEST_MINOR:
            reason = f"Podium serves Kubernetes 1.{OLDEST_MINOR} to 1.{NEWEST_MINOR}"
            plan.refuse(f"image {image}", reason, example)
        else:
            minors.add(int(match[2]))
            plan.note(f"image {match[1]}", f"not downloaded; the tag selects the API of Kubernetes 1.{match[2]}")
    if len(minors) > 1:
        plan.refuse("nodes.image", "all nodes have one Kubernetes version", "give every node the same image")
    elif minors and minors != {DEFAULT_MINOR}:
        plan.apiserver["emulated-version"] = f"1.{minors.pop()}"


def _translate_networking(plan: ClusterPlan, networking: Networking, *, is_root: bool) -> None:
    address = format_url_host(networking.api_server_address or "127.0.0.1")
    plan.settings["listen"] = f"{address}:{max(networking.api_server_port, 0)}"
    if networking.disable_default_cni:
        alternative = "remove the field and the plugin's installation; Podium enforces NetworkPolicies itself"
        plan.refuse("networking.disableDefaultCNI", "pods use Docker's network, and no CNI plugin runs", alternative)
    if networking.kube_proxy_mode == "none":
        plan.refuse("networking.kubeProxyMode", "Podium's Service proxy cannot be replaced", "remove the field")
    elif networking.kube_proxy_mode:
        plan.note("networking.kubeProxyMode", "Podium's own proxy forwards the traffic of Services")
    if networking.dns_search is not None:
        reason = "the nodes have the search domains of this machine"
        plan.refuse("networking.dnsSearch", reason, "remove the field, and use the dnsConfig of a pod")
    if networking.ip_family == "ipv6":
        plan.refuse("networking.ipFamily", "Podium's clusters always have IPv4", "use dual")
    elif networking.ip_family == "dual" and not is_root:
        plan.refuse("networking.ipFamily", "only root may route IPv6 to pods", "run the command as root, or use ipv4")
    else:
        _translate_ranges(plan, networking, is_root=is_root)


def _translate_ranges(plan: ClusterPlan, networking: Networking, *, is_root: bool) -> None:
    family, pods, services = networking.ip_family, networking.pod_subnet, networking.service_subnet
    if services or family == "dual":
        set_service_range(plan, services or DEFAULT_SERVICE_RANGES[family])
    if pods and is_root:
        plan.settings["podCIDR"] = pods
    elif pods == DEFAULT_POD_RANGES[family]:
        plan.note("networking.podSubnet", "without root, Podium chooses the range in place of kind's default")
    elif pods:
        reason = "only root may choose the range of pods"
        plan.refuse("networking.podSubnet", reason, "remove the field, or run the command as root")


def set_service_range(plan: ClusterPlan, services: str) -> None:
    if services == ClusterConfig().service_cidr:  # Podium's default, which stands for any free range.
        services = services.replace("/12", "/13")
        plan.note("networking.serviceSubnet", f"Services get their addresses from the first half, {services}")
    plan.settings["serviceCIDR"] = services


def _translate_node(plan: ClusterPlan, name: str, node: Node, *, is_alone: bool) -> NodePlan:
    result = NodePlan(name, dict(node.labels), [_translate_mount(plan, mount) for mount in node.extra_mounts])
    if node.role == "control-plane":
        result.labels[CONTROL_PLANE_LABEL] = ""
        if not is_alone:
            result.labels[EXCLUDE_LABEL] = ""
            result.kubelet["registerWithTaints"] = [{"key": CONTROL_PLANE_LABEL, "effect": "NoSchedule"}]
    return result


def _translate_mount(plan: ClusterPlan, mount: Mount) -> PathMapping:
    subject, target = f"extraMounts {mount.container_path}", Path(mount.container_path)
    if mount.container_path == KUBELET_LOGINS:
        plan.note(subject, "the nodes pull images with the credentials of `docker login` instead")
    elif any(map(target.is_relative_to, NODE_SOFTWARE_PATHS)):
        plan.note(
            subject, "only the volumes of pods see this mount; Docker and Podium keep their own settings and data"
        )
    if mount.selinux_relabel and Path("/sys/fs/selinux/enforce").exists():
        reason = "Podium does not relabel the files of the machine"
        plan.refuse(subject, reason, "run `chcon -R -t container_file_t` on the path, and remove selinuxRelabel")
    elif mount.selinux_relabel:
        plan.note(subject, "selinuxRelabel has no effect, because this machine has no SELinux")
    if mount.propagation not in ("", "None"):
        plan.note(subject, "pods mount the path directly, so only their own mountPropagation applies")
    return PathMapping(mount.container_path, os.path.abspath(mount.host_path), mount.read_only)


def check_plan(plan: ClusterPlan) -> None:
    """Refuse what Podium's own validation rejects."""
    for node in plan.nodes:
        for key, value in node.labels.items():
            if errors := check_label_key(key) + check_label_value(value):
                plan.refuse(f"label {key}={value}", errors[0], "correct the label")
    try:
        ClusterConfig(**settings(plan.build_settings()))
    except ConfigError as error:
        plan.refuse("Podium's settings for this cluster", str(error), "correct or remove the field")
    else:
        plan.notes += list_feature_warnings(plan.apiserver)
