"""The metrics of a kubelet, as Prometheus and metrics-server read them."""

from typing import Any

import msgspec
from prometheus_client.parser import text_string_to_metric_families

from orchestrator.apiserver.kubelets.container_metrics import build_cadvisor_metrics
from orchestrator.apiserver.kubelets.pod_metrics import build_kubelet_metrics, build_resource_metrics
from orchestrator.apiserver.kubelets.summary import build_summary
from orchestrator.client.nodes.usage import (
    CgroupStats,
    ContainerTermination,
    ContainerUsage,
    DiskStats,
    FilesystemStats,
    InterfaceStats,
    MachineUsage,
    NodeUsage,
    PodUsage,
    VolumeUsage,
)
from orchestrator.kubelet.runtime.process.proc_stats import parse_pressure

CONTAINER = {"container": "c", "namespace": "default", "pod": "web"}
DETAILS = CgroupStats(memory_usage_bytes=2048, rss_bytes=512, throttled_nanoseconds=3_000_000_000)
USAGE = NodeUsage(
    "here",
    1000.25,
    2_000_000_000,
    1024,
    [
        PodUsage(
            "default",
            "web",
            "u1",
            [ContainerUsage("c", 2_000_000_000, 1024, 900.5, DETAILS)],
            (InterfaceStats("eth0", received_bytes=7, sent_errors=1),),
        )
    ],
    MachineUsage(
        60_000_000_000,
        4096,
        cores=2,
        memory_capacity_bytes=8192,
        disk=FilesystemStats(100, 40, 50, 10, 4),
        inactive_file_bytes=100,
        rss_bytes=3000,
    ),
    (VolumeUsage("u1", "data", "default", "db", FilesystemStats(200, 80, 120, 10, 4)),),
)
POD: dict[str, Any] = {
    "metadata": {"name": "web", "namespace": "default", "uid": "u1"},
    "spec": {"containers": [{"name": "c", "image": "nginx", "resources": {"limits": {"cpu": "500m"}}}]},
    "status": {"containerStatuses": [{"name": "c", "containerID": "docker://abc"}]},
}


def parse_samples(text: bytes) -> dict[str, tuple[dict[str, str], float, float | None]]:
    """The last sample of each name: its labels, value and time."""
    families = text_string_to_metric_families(text.decode())
    return {
        sample.name: (sample.labels, sample.value, sample.timestamp) for family in families for sample in family.samples
    }


def test_metrics_server_finds_the_node_and_its_containers() -> None:
    samples = parse_samples(build_resource_metrics(USAGE))
    assert samples["node_cpu_usage_seconds_total"] == ({}, 60.0, 1000.25)
    assert samples["node_memory_working_set_bytes"] == ({}, 4096.0, 1000.25)
    assert samples["container_cpu_usage_seconds_total"] == (CONTAINER, 2.0, 1000.25)
    assert samples["container_memory_working_set_bytes"] == (CONTAINER, 1024.0, 1000.25)
    assert samples["container_start_time_seconds"] == (CONTAINER, 900.5, None)
    assert samples["pod_cpu_usage_seconds_total"] == ({"namespace": "default", "pod": "web"}, 2.0, 1000.25)


def test_a_container_has_the_labels_of_cadvisor() -> None:
    samples = parse_samples(build_cadvisor_metrics(USAGE, [POD]))
    labels = {**CONTAINER, "id": "/kubepods/podu1/abc", "image": "nginx", "name": "abc"}
    assert samples["container_cpu_usage_seconds_total"] == ({**labels, "cpu": "total"}, 2.0, 1000.25)
    assert samples["container_memory_rss"] == (labels, 512.0, 1000.25)
    assert samples["container_cpu_cfs_throttled_seconds_total"][1] == 3.0
    assert samples["container_spec_cpu_quota"][1] == 50_000.0
    assert samples["machine_cpu_cores"][1] == 2.0
    network = {"id": "/kubepods/podu1", "interface": "eth0", "namespace": "default", "pod": "web"}
    assert samples["container_network_receive_bytes_total"] == (network, 7.0, 1000.25)


def replace_container(**changes):
    pod = USAGE.pods[0]
    containers = [msgspec.structs.replace(pod.containers[0], **changes)]
    return msgspec.structs.replace(USAGE, pods=[msgspec.structs.replace(pod, containers=containers)])


def list_disk_samples(usage):
    samples = parse_samples(build_cadvisor_metrics(usage, [POD]))
    return {
        name.removeprefix("container_fs_"): (labels["device"], value)
        for name, (labels, value, _) in samples.items()
        if name.startswith(("container_fs_reads", "container_fs_writes"))
    }


def test_disk_traffic_names_its_device() -> None:
    usage = replace_container(disks=(DiskStats("/dev/sda", 1, 2, 3, 4),), details=CgroupStats(read_bytes=9))
    assert list_disk_samples(usage) == {
        "reads_total": ("/dev/sda", 1),
        "writes_total": ("/dev/sda", 2),
        "reads_bytes_total": ("/dev/sda", 3),
        "writes_bytes_total": ("/dev/sda", 4),
    }


def test_without_devices_only_the_bytes_that_the_engine_has_counted_are_served() -> None:
    expected = {"reads_bytes_total": ("", 9), "writes_bytes_total": ("", 0)}
    assert list_disk_samples(replace_container(details=CgroupStats(read_bytes=9))) == expected
    assert list_disk_samples(replace_container(details=CgroupStats())) == {}


def test_a_claim_that_fills_up_is_seen() -> None:
    samples = parse_samples(build_kubelet_metrics(USAGE, [POD]))
    labels = {"namespace": "default", "persistentvolumeclaim": "db"}
    assert samples["kubelet_volume_stats_available_bytes"] == (labels, 80.0, None)
    assert samples["kubelet_volume_stats_inodes_used"] == (labels, 6.0, None)


def test_the_ends_of_containers_have_their_kind_code_and_reason() -> None:
    usage = msgspec.structs.replace(USAGE, terminations=((ContainerTermination("init_container", 1, "Error"), 2),))
    labels = {"container_type": "init_container", "exit_code": "1", "reason": "Error"}
    assert parse_samples(build_kubelet_metrics(usage, []))["kubelet_terminated_containers_total"] == (labels, 2.0, None)


def test_the_summary_has_totals_and_current_rates() -> None:
    rate = {"containers": [{"name": "c", "usage": {"cpu": "250m", "memory": "1Ki"}}]}
    summary = build_summary(USAGE, [POD], {("default", "web"): rate, ("", USAGE.node): {"usage": {"cpu": "2"}}})
    assert summary["node"]["cpu"]["usageNanoCores"] == 2_000_000_000
    [pod] = summary["pods"]
    assert (pod["cpu"]["usageNanoCores"], pod["cpu"]["usageCoreNanoSeconds"]) == (250_000_000, 2_000_000_000)
    assert pod["containers"][0]["memory"]["rssBytes"] == 512
    assert (pod["network"]["name"], pod["network"]["rxBytes"]) == ("eth0", 7)
    assert pod["memory"]["rssBytes"] == 512
    memory = {"workingSetBytes": 4096, "usageBytes": 4196, "rssBytes": 3000, "availableBytes": 4096}
    assert summary["node"]["memory"].items() >= memory.items()
    assert summary["node"]["fs"]["inodesUsed"] == 6
    [volume] = pod["volume"]
    assert (volume["pvcRef"]["name"], volume["availableBytes"]) == ("db", 80)


def test_the_summary_has_the_pressure_of_the_machine() -> None:
    text = "some avg10=1.50 avg60=0.25 avg300=0.00 total=1234\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=7"
    machine = MachineUsage(0, 0, pressure=dict.fromkeys(("cpu", "io"), parse_pressure(text)))
    node = build_summary(NodeUsage("n", 0.0, 0, 0, [], machine), [], {})["node"]
    assert node["cpu"]["psi"]["some"] == {"avg10": 1.5, "avg60": 0.25, "avg300": 0.0, "total": 1234}
    assert repr(node["io"]["psi"]["full"]["total"]) == "7"
    assert "psi" not in node["memory"]
