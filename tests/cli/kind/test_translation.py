"""Each field of kind's configuration takes effect, gets a note, or is refused."""

import socket
from pathlib import Path

import pytest
import yaml

from orchestrator.cli.errors import CommandError
from orchestrator.cli.kind.ports import check_host_ports
from orchestrator.cli.kind.schema import parse_configuration
from orchestrator.cli.kind.translation import translate

HEADER = "kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4\n"
REGISTRY = '[plugins."io.containerd.grpc.v1.cri".registry'


def plan_for(text, *, is_root=False, image="", version=""):
    return translate(parse_configuration((HEADER + text).encode()), "dev", image, is_root=is_root, version=version)


def settings_for(text, **options):
    plan = plan_for(text, **options)
    assert plan.refusals == []
    return plan.build_settings()


def kubeadm(patch):
    return yaml.safe_dump({"kubeadmConfigPatches": [patch]})


def containerd(patch):
    return yaml.safe_dump({"containerdConfigPatches": [patch]})


def test_nodes_have_the_names_labels_and_taints_of_kind():
    plan = plan_for("nodes: [{role: worker, labels: {gpu: true, size: 2}}, {role: control-plane}, {role: worker}]")
    assert [node.name for node in plan.nodes] == ["dev-control-plane", "dev-worker", "dev-worker2"]
    assert plan.nodes[1].labels == {"gpu": "true", "size": "2"}
    assert [len(node.kubelet.get("registerWithTaints", ())) for node in plan.nodes] == [1, 0, 0]
    [only] = plan_for("nodes:").nodes
    assert (only.labels, only.kubelet) == ({"node-role.kubernetes.io/control-plane": ""}, {})


def test_version_gates_apis_and_addresses_become_settings():
    text = """
nodes: [{image: "kindest/node:v1.20.0"}]
featureGates: {ContainerStopSignals: true}
runtimeConfig: {batch/v1: false}
networking: {apiServerAddress: 0.0.0.0, apiServerPort: 7443, podSubnet: 10.1.0.0/16, serviceSubnet: 10.2.0.0/16}
"""
    settings = settings_for(text, is_root=True, image="kindest/node:v1.35.1@sha256:0")
    flags = {"emulated-version": "1.35", "feature-gates": "ContainerStopSignals=true"}
    assert settings["apiserver"] == flags | {"runtime-config": "batch/v1=false"}
    assert [settings[key] for key in ("listen", "podCIDR", "serviceCIDR")] == [
        "0.0.0.0:7443",
        "10.1.0.0/16",
        "10.2.0.0/16",
    ]


@pytest.mark.parametrize("arguments", ["{node-labels: 'a=1,b=2'}", "[{name: node-labels, value: 'a=1,b=2'}]"])
def test_a_registration_patch_applies_to_the_nodes_that_kubeadm_gives_it_to(arguments):
    patch = kubeadm(f"kind: JoinConfiguration\nnodeRegistration: {{kubeletExtraArgs: {arguments}}}")
    first, worker = plan_for(f"nodes: [{{}}, {{role: worker}}]\n{patch}").nodes
    assert ("a" in first.labels, worker.labels) == (False, {"a": "1", "b": "2"})


def test_the_files_of_the_api_server_are_found_through_volumes_and_mounts(tmp_path):
    (tmp_path / "policy.yaml").write_text("{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}")
    patch = """
kind: ClusterConfiguration
apiServer:
  extraArgs: {audit-policy-file: /policies/policy.yaml, audit-log-path: /var/log/audit.log, audit-log-maxage: "3"}
  extraVolumes: [{name: policies, hostPath: /etc/policies, mountPath: /policies}]
"""
    mounts = f"nodes: [{{extraMounts: [{{hostPath: {tmp_path}, containerPath: /etc/policies}}]}}]\n"
    flags = {"audit-policy-file": f"{tmp_path}/policy.yaml", "audit-log-path": "-", "audit-log-maxage": 3}
    assert settings_for(mounts + kubeadm(patch))["apiserver"] == flags


def test_a_json_patch_adds_a_name_to_the_certificate():
    operations = "[{op: add, path: /apiServer/certSANs/-, value: docker}]"
    patch = {"group": "kubeadm.k8s.io", "version": "v1beta3", "kind": "ClusterConfiguration", "patch": operations}
    assert settings_for(yaml.safe_dump({"kubeadmConfigPatchesJSON6902": [patch]}))["tlsSAN"] == ["docker"]


def test_the_version_variable_overrides_an_old_image_and_says_so():
    plan = plan_for("", image="kindest/node:v1.25.3", version="1.34")
    assert (plan.refusals, plan.apiserver) == ([], {"emulated-version": "1.34"})
    assert "whatever the node images say" in plan.notes[0]
    assert "emulated-version" in plan_for("", version="1.25").refusals[0]


def test_a_mirror_becomes_a_setting():
    patch = f'{REGISTRY}.mirrors."docker.io"]\nendpoint = ["https://mirror.example/v2/hub"]'
    assert settings_for(containerd(patch))["registryMirrors"] == {"docker.io": ["mirror.example/hub"]}


def test_a_relative_mount_starts_at_the_working_directory():
    [node] = plan_for("nodes: [{extraMounts: [{hostPath: data, containerPath: /data}]}]").nodes
    assert node.mounts[0].machine_path == str(Path.cwd() / "data")


@pytest.mark.parametrize(
    ("pairs", "forwarded"),
    [
        ([(80, 80), (30000, 30000)], []),
        ([(8080, 80), (30000, 30000)], [("0.0.0.0", 8080)]),
        ([(80, 30080), (443, 443)], [("0.0.0.0", 80), ("127.0.0.1", 443)]),
    ],
)
def test_only_the_ports_that_do_not_answer_by_themselves_are_forwarded(pairs, forwarded):
    mappings = [{"hostPort": host, "containerPort": node} for host, node in pairs]
    entries = settings_for(yaml.safe_dump({"nodes": [{"extraPortMappings": mappings}]}))["portMappings"]
    assert [(entry["listenAddress"], entry["hostPort"]) for entry in entries] == forwarded


def test_a_taken_host_port_is_refused():
    with socket.create_server(("127.0.0.1", 0)) as server:
        mapping = f"{{containerPort: 80, hostPort: {server.getsockname()[1]}, listenAddress: 127.0.0.1}}"
        with pytest.raises(CommandError, match="Address already in use"):
            check_host_ports(plan_for(f"nodes: [{{extraPortMappings: [{mapping}]}}]"))


@pytest.mark.parametrize(
    ("text", "refusal"),
    [
        ("nodes: [{role: worker}]", "no node has the role control-plane"),
        ("nodes: [{image: 'kindest/node:v1.29.2'}]", "Podium serves Kubernetes 1.34"),
        ("nodes: [{image: 'kindest/node:latest'}]", "names no version"),
        ("nodes: [{image: 'n:v1.34.0'}, {image: 'n:v1.35.0'}]", "one Kubernetes version"),
        ("nodes: [{labels: {'a b': c}}]", "label a b=c"),
        ("nodes: [{extraPortMappings: [{containerPort: 1, hostPort: 2, protocol: SCTP}]}]", "TCP or UDP"),
        ("networking: {disableDefaultCNI: true}", "no CNI plugin runs"),
        ("networking: {kubeProxyMode: none}", "cannot be replaced"),
        ("networking: {ipFamily: ipv6}", "always have IPv4"),
        ("networking: {ipFamily: dual}", "only root"),
        ("networking: {podSubnet: 192.168.0.0/16}", "only root"),
        ("networking: {dnsSearch: [example.test]}", "dnsConfig"),
        ("featureGates: {SidecarContainers: false}", "SidecarContainers"),
        ("featureGates: {NoSuchGate: true}", "NoSuchGate"),
        (kubeadm("kind: KubeletConfiguration\ncpuManagerPolicy: static"), "cpuManagerPolicy: Podium has no such"),
        (kubeadm("kind: ClusterConfiguration\nscheduler: {extraArgs: {config: /a}}"), "scheduler.extraArgs.config"),
        (kubeadm("kind: ClusterConfiguration\napiServer: {extraArgs: {token-auth-file: /a}}"), "has no file /a"),
        (kubeadm("kind: ClusterConfiguration\napiServer: 5"), "expected a mapping"),
        (kubeadm("kind: [a"), "not YAML"),
        (containerd(f'{REGISTRY}.mirrors."a.test"]\nendpoint = ["http://cache:5000"]'), "container name cache"),
        (containerd('[plugins.cri.containerd]\ndefault_runtime_name = "nvidia"'), "default_runtime_name"),
        (containerd("= 1"), "not TOML"),
    ],
)
def test_a_field_that_cannot_work_is_refused(text, refusal):
    [line] = plan_for(text).refusals
    assert refusal in line


@pytest.mark.parametrize(
    ("text", "note"),
    [
        ("networking: {kubeProxyMode: ipvs}", "own proxy"),
        ("networking: {podSubnet: 10.244.0.0/16}", "Podium chooses the range"),
        ("nodes: [{extraPortMappings: [{containerPort: 80}]}]", "not opened without a hostPort"),
        (kubeadm("kind: KubeletConfiguration\ncgroupDriver: systemd"), "manages the cgroups"),
        ("featureGates: {SidecarContainers: true}", "always on"),
        (kubeadm("kind: ClusterConfiguration\ncontrollerManager: {extraArgs: {concurrent-job-syncs: 9}}"), "workers"),
        (kubeadm("kind: ClusterConfiguration\napiServer: {extraArgs: {enable-aggregator-routing: true}}"), "endpoints"),
        (containerd(f'{REGISTRY}.mirrors."localhost:5001"]\nendpoint = ["http://registry:5000"]'), "directly"),
    ],
)
def test_a_field_that_cannot_matter_gets_a_note(text, note):
    plan = plan_for(text)
    assert (plan.refusals, [note in line for line in plan.notes]) == ([], [True])


def test_a_byte_order_mark_crlf_and_a_second_document_change_nothing():
    text = f"{HEADER}name: 12\n"
    saved = f"\ufeff{text}---\nother: document\n".replace("\n", "\r\n").encode()
    assert parse_configuration(saved) == parse_configuration(text.encode())


@pytest.mark.parametrize(
    ("text", "error"), [(f"{HEADER}nodes: [{{rol: a}}]", "unknown field `rol`"), ("", "apiVersion")]
)
def test_a_malformed_file_is_an_error(text, error):
    with pytest.raises(ValueError, match=error):
        parse_configuration(text.encode())
