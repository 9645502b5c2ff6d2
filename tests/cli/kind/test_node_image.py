"""The node image's translation of the file that kind writes for kubeadm. tests/engines/test_kind.py runs the image."""

from pathlib import Path

import pytest
import yaml

from orchestrator.cli.kind.node.image import FOLDER, NODE
from orchestrator.cli.kind.node.objects import render_coredns
from orchestrator.cli.kind.node.preloaded_images import SANDBOX_IMAGE
from orchestrator.cli.kind.node.settings import translate_node
from orchestrator.kubelet.runtime.cri.network import CONFIG_FILE, DISABLING_FILE
from orchestrator.kubelet.runtime.docker.pause import PAUSE_IMAGE

DOCUMENTS = """
ClusterConfiguration:
  kubernetesVersion: v1.35.0
  clusterName: dev
  controlPlaneEndpoint: dev-control-plane:6443
  apiServer: {certSANs: [localhost], extraArgs: {runtime-config: ""}}
  controllerManager: {extraArgs: [{name: enable-hostpath-provisioner, value: "true"}]}
  scheduler: {extraArgs: null}
  networking: {podSubnet: 10.244.0.0/16, serviceSubnet: 10.96.0.0/16}
InitConfiguration:
  bootstrapTokens: [{token: abcdef.0123456789abcdef}]
  localAPIEndpoint: {advertiseAddress: 172.18.0.2, bindPort: 6443}
  skipPhases: [preflight]
JoinConfiguration:
  discovery: {bootstrapToken: {apiServerEndpoint: "dev-control-plane:6443", token: t, unsafeSkipCAVerification: true}}
  nodeRegistration: {kubeletExtraArgs: {node-ip: 172.18.0.3, provider-id: "kind://worker", node-labels: tier=web}}
KubeletConfiguration: {cgroupDriver: systemd, failSwapOn: false, evictionHard: {nodefs.available: 0%}}
KubeProxyConfiguration: {mode: iptables, conntrack: {maxPerCore: 0}}
"""


def plan_with(path="Unused", value=None):
    section = documents = yaml.safe_load(DOCUMENTS)
    *parents, name = path.split(".")
    for parent in parents:
        section = section.setdefault(parent, {})
    section[name] = value
    return translate_node(documents, "dev-node", "v1.35.0", is_worker=path.startswith("Join"))


def test_kinds_own_settings_give_neither_notes_nor_refusals():
    plan = plan_with()
    assert (plan.notes, plan.refusals) == ([], [])
    assert plan.apiserver["emulated-version"] == "1.35"
    assert plan.settings["tlsSAN"] == ["dev-control-plane", "localhost"]


def test_a_worker_registers_with_its_name_and_labels():
    plan = plan_with("JoinConfiguration.nodeRegistration.name", "edge")
    assert (plan.notes, plan.refusals, plan.nodes[0].name, plan.provider_id) == ([], [], "edge", "kind://worker")
    assert plan.build_settings()["kubelet"]["labels"] == {"tier": "web"}


@pytest.mark.parametrize(
    ("path", "value", "is_confined"),
    [
        ("KubeletConfiguration.readOnlyPort", 0, False),
        ("KubeletConfiguration.seccompDefault", True, True),
        ("JoinConfiguration.nodeRegistration.kubeletExtraArgs.seccomp-default", "true", True),
    ],
)
def test_hardening_is_accepted_and_seccomp_is_off_unless_requested(path, value, is_confined):
    plan = plan_with(path, value)
    assert (plan.refusals, plan.build_settings()["kubelet"]["seccompDefault"]) == ([], is_confined)


def test_tuning_gets_a_note():
    plan = plan_with("KubeProxyConfiguration.mode", "ipvs")
    assert (plan.refusals, ["mode: no effect" in note for note in plan.notes]) == ([], [True])


@pytest.mark.parametrize(
    ("path", "value", "refusal"),
    [
        ("ClusterConfiguration.controlPlaneEndpoint", "dev-external-load-balancer:6443", "only one node"),
        ("ClusterConfiguration.apiServer.extraArgs.bind-address", "127.0.0.1", "bind-address"),
        ("ClusterConfiguration.apiServer.extraArgs.tls-min-version", "VersionTLS13", "tls-min-version"),
        ("ClusterConfiguration.controllerManager.extraArgs", {"controllers": "*,-job"}, "controllers"),
        ("ClusterConfiguration.networking.podSubnet", "fd00:10:244::/56", "ipFamily"),
        ("InitConfiguration.skipPhases", ["addon/kube-proxy"], "kubeProxyMode"),
        ("InitConfiguration.bootstrapTokens", [{"token": "t", "ttl": "0"}], "ttl"),
        ("InitConfiguration.localAPIEndpoint.bindPort", 443, "bindPort"),
        ("JoinConfiguration.discovery.bootstrapToken.caCertHashes", ["sha256:00"], "caCertHashes"),
        ("KubeletConfiguration.authorization.mode", "AlwaysAllow", "authorization.mode"),
        ("KubeletConfiguration.readOnlyPort", 10255, "readOnlyPort"),
        ("KubeProxyConfiguration.metricsBindAddress", "all", "metricsAddresses.kube-proxy"),
        ("ClusterConfiguration.apiServer.extraArgs.service-account-key-file", "/missing.pub", "cannot read"),
        ("KubeProxyConfiguration.nodePortAddresses", ["10.0.0.0/8"], "nodePortAddresses"),
    ],
)
def test_a_setting_that_affects_access_or_results_is_never_ignored(path, value, refusal):
    [line] = plan_with(path, value).refusals
    assert refusal in line


def test_the_files_of_the_image_agree_with_the_source():
    pod = yaml.safe_load((FOLDER / "root/kind/manifests/default-cni.yaml").read_text())["spec"]["template"]["spec"]
    assert (pod["containers"][0]["image"], Path(pod["volumes"][0]["hostPath"]["path"]).name) == (
        PAUSE_IMAGE,
        CONFIG_FILE,
    )
    assert SANDBOX_IMAGE in (FOLDER / "root/etc/containerd/config.toml").read_text()
    assert DISABLING_FILE in NODE.steps.read_text()
    locked = (Path(__file__).parents[3] / "requirements-test.lock").read_text().split()
    assert set((FOLDER / "requirements.lock").read_text().split()) <= set(locked)


def test_issuers_may_repeat_and_kubeadms_own_key_files_need_not_exist():
    flags = [("issuer", "https://a"), ("issuer", "https://b"), ("key-file", "/etc/kubernetes/pki/sa.pub")]
    arguments = [{"name": f"service-account-{name}", "value": value} for name, value in flags]
    plan = plan_with("ClusterConfiguration.apiServer.extraArgs", arguments)
    assert (plan.refusals, plan.apiserver["service-account-issuer"]) == ([], "https://a,https://b")


@pytest.mark.parametrize(
    ("path", "value", "expected"),
    [
        ("KubeProxyConfiguration.metricsBindAddress", "0.0.0.0", {"kube-proxy": "0.0.0.0:10249"}),
        ("KubeProxyConfiguration.metricsBindAddress", "0.0.0.0:9000", {"kube-proxy": "0.0.0.0:9000"}),
        ("ClusterConfiguration.scheduler.extraArgs", {"bind-address": "::"}, {"kube-scheduler": "[::]:10259"}),
    ],
)
def test_a_patch_opens_only_the_metrics_port_of_its_component(path, value, expected):
    plan = plan_with(path, value)
    addresses = plan.settings["metricsAddresses"]
    assert {name: text for name, text in addresses.items() if not text.startswith("127.0.0.1:")} == expected
    assert plan.notes + plan.refusals == []


@pytest.mark.parametrize(
    ("server", "policy", "config"),
    [("127.0.0.11", "Default", None), ("10.89.0.1", "None", {"nameservers": ["10.96.0.1"]})],
)
def test_coredns_forwards_to_the_node_resolver_on_every_engine(server, policy, config):
    *_, deployment = yaml.safe_load_all(render_coredns(plan_with(), "coredns:1", f"nameserver {server}"))
    spec = deployment["spec"]["template"]["spec"]
    assert (spec["dnsPolicy"], spec.get("dnsConfig")) == (policy, config)
