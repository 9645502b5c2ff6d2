import re
from argparse import Namespace
from dataclasses import fields, replace
from pathlib import Path

import pytest
import yaml

from orchestrator.cli.container.start import start_in_container
from orchestrator.cli.errors import CommandError
from orchestrator.cluster.config import ClusterConfig, document, load, parse_listen, settings
from orchestrator.cluster.errors import ConfigError
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule, read_rule
from orchestrator.store.archive.retention import ArchiveRetention


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("127.0.0.1:7443", ("127.0.0.1", 7443)),
        (":7443", ("127.0.0.1", 7443)),
        ("[::1]:1", ("::1", 1)),
        ("h", ("h", 6443)),
    ],
)
def test_listen_is_a_host_and_a_port(text: str, expected: tuple[str, int]) -> None:
    assert parse_listen(text) == expected


def test_a_port_out_of_range_is_refused() -> None:
    with pytest.raises(ConfigError, match="expected HOST:PORT"):
        parse_listen("127.0.0.1:70000")


def test_a_file_changes_only_the_settings_that_it_names(tmp_path: Path) -> None:
    path = tmp_path / "podium.yaml"
    path.write_text("nodes: 3\nlisten: 127.0.0.1:7443\nimages: {redis: [redis-server, --port, '6379']}\n")
    config = load(path, ClusterConfig(runtime="process"))
    assert (config.nodes, config.runtime, config.listen) == (3, "process", ("127.0.0.1", 7443))
    assert config.images == {"redis": ["redis-server", "--port", "6379"]}


def test_rules_for_simulated_containers_have_the_fields_of_the_python_api(tmp_path: Path) -> None:
    path = tmp_path / "podium.yaml"
    path.write_text("behaviours: [{label: app, value: web, runSeconds: 5, exitCode: 3, http: {/: [200, ok]}}]")
    [rule] = load(path, ClusterConfig()).behaviours
    expected = Rule(Behaviour(run_seconds=5.0, exit_code=3, http={"/": (200, "ok")}), label="app", value="web")
    assert read_rule(rule) == expected


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("colour: red", "colour: no such setting"),
        ("{kind: Cluster, apiVersion: kind.x-k8s.io/v1alpha4}", "is a kind configuration file.*podium kind create"),
        ("{kind: Simple, apiVersion: k3d.io/v1alpha5}", "is a k3d configuration file.*Switch from kind"),
        ("nodes: many", "nodes: expected a whole number, found 'many'"),
        ("nodes: -1", "nodes: expected 0 to"),
        ("runtime: magic", "runtime: expected one of auto"),
        ("a: [", "is not YAML"),
        ("- a", "expected a mapping"),
        ("images: {a: 5}", "images.a: expected a program"),
        ("behaviours: [{image: a, startSecond: 2}]", r"behaviours\[0\]: .*startSecond"),
        ("{history: {age: 1m}}", "history.age: expected at least 10m, found 1m"),
        ("{history: {size: 1Mi}}", "history.size: expected at least 64Mi, found 1Mi"),
        ("{history: {size: lots}}", "history: expected an age such as 24h"),
        ("{history: {days: 3}}", "history.days: no such setting"),
        ("{history: yes}", "history: expected a mapping, found True"),
        ("serviceCIDR: nowhere", "expected an IPv4 network"),
        ("serviceCIDR: 'fd00::/112,10.96.0.0/12'", "for dual stack an IPv6 one after a comma"),
        ("podCIDR: '10.244.0.0/16,fd00::/64'", "podCIDR: expected one range, because serviceCIDR has no second one"),
        ("loadBalancerAddresses: 192.168.1.9-192.168.1.2", "expected addresses such as 192.168.1.240-192.168.1.250"),
        ("loadBalancerAddresses: 10.96.3.0/28", "expected addresses outside of serviceCIDR"),
    ],
)
def test_an_invalid_file_gives_one_line_with_the_setting(tmp_path: Path, text: str, message: str) -> None:
    path = tmp_path / "podium.yaml"
    path.write_text(text)
    with pytest.raises(ConfigError, match=message) as caught:
        load(path, ClusterConfig())
    assert "\n" not in str(caught.value)


def test_a_missing_file_is_named(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match=r"cannot read .*none"):
        load(tmp_path / "none", ClusterConfig())


SCHEDULER = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"


def test_the_scheduler_is_configured_inline_or_by_a_file(tmp_path: Path) -> None:
    (tmp_path / "scheduler.yaml").write_text(SCHEDULER + "profiles: [{schedulerName: packing}]\n")
    path = tmp_path / "podium.yaml"
    path.write_text("scheduler: scheduler.yaml\n")
    config = load(path, ClusterConfig())
    assert config.scheduler is not None
    assert [profile.scheduler for profile in config.scheduler.profiles] == ["packing"]
    path.write_text("scheduler: {apiVersion: v1, kind: Pod}\n")
    with pytest.raises(ConfigError, match=r"scheduler\.kind: expected kubescheduler\.config\.k8s\.io/v1"):
        load(path, ClusterConfig())


ROOT = Path(__file__).parents[2]


def test_the_example_is_accepted() -> None:
    assert load(ROOT / "examples/daemon.yaml", ClusterConfig()).listen == ("127.0.0.1", 6443)


def test_each_documented_setting_is_accepted(tmp_path: Path) -> None:
    """Blocks with a ``kind`` are the files that the other ones name."""
    guides = ("clusters", "configure-nodes", "simulation", "authentication")
    names = [*(f"guides/{guide}" for guide in guides), "concepts/networking"]
    pages = [(ROOT / f"docs/{name}.md").read_text() for name in names]
    blocks = re.findall(r"```yaml\n(.*?)```", "".join(pages), re.DOTALL)
    files = {"login.yaml": "AuthenticationConfiguration", "audit.yaml": "Policy"}
    policy = "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]\n"
    for name, kind in files.items():
        text = next((block for block in blocks if f"kind: {kind}\n" in block), policy)
        (tmp_path / name).write_text(text)
    parsed = [settings(yaml.safe_load(block), tmp_path) for block in blocks if "\nkind: " not in block]
    assert {"images", "behaviours"} <= {name for block_settings in parsed for name in block_settings}


@pytest.mark.parametrize("text", ["off", "{age: 36h, size: 5Gi}", "{age: 90m}"])
def test_how_much_history_is_recorded_reaches_the_daemon(tmp_path: Path, text: str) -> None:
    path = tmp_path / "podium.yaml"
    path.write_text(f"history: {text}")
    config = load(path, ClusterConfig(data_dir=tmp_path, history=ArchiveRetention()))
    expected = {"off": None, "{age: 90m}": ArchiveRetention(5400.0)}.get(text, ArchiveRetention(129_600.0, 5 << 30))
    assert config.history == expected
    assert settings(document(config)).get("history") == expected


def test_another_process_gets_every_setting() -> None:
    all_settings = {
        "dataDir": "/data", "listen": "127.0.0.1:7443", "nodes": 2, "runtime": "process", "images": {"a": "b"},
        "registryMirrors": {"*": "mirror.example"}, "containerRuntimeEndpoint": "unix:///a",
        "behaviours": [{"image": "a"}],
        "serviceCIDR": "10.80.0.0/16", "podCIDR": "10.81.0.0/16", "loadBalancerAddresses": "192.0.2.7",
        "clusterDomain": "example", "member": 1, "members": {1: "tcp://127.0.0.1:1"}, "encryptionKeys": "/keys",
        "place": {"http-server": "edge"}, "apiserver": {"anonymous-auth": False}, "kubeletPorts": False,
        "exposeHostPorts": False, "tlsSAN": ["a"],
        "faults": True, "kubelet": {"nodes": {"a": {"staticPodPath": "pods"}}},
        "clusterCIDR": "10.81.0.0/16", "nodeIP": "192.0.2.9",
        "joins": True, "nodePrefix": "n", "history": {"age": "1h"}, "ingressAllowedNetworks": ["127.0.0.1/32"],
        "name": "dev", "manifests": "deploy", "localRegistry": "localhost:5001",
        "backup": {"schedule": "@daily"}, "etcd": {"compact": False},
        "portMappings": [{"node": "a", "nodePort": 30080, "hostPort": 80}], "systemPods": True, "delays": True,
        "metricsAddresses": {"kube-proxy": "[::]:10249"},
        "ingress": {"classes": ["nginx"], "httpsPort": 9443}, "dns": {"hosts": {"a.test": "192.0.2.1"}},
    }  # fmt: skip
    config = ClusterConfig(**settings(all_settings))
    assert ClusterConfig(**settings(document(config))) == config
    defaults = ClusterConfig()
    unset = [field.name for field in fields(config) if getattr(config, field.name) == getattr(defaults, field.name)]
    assert unset == ["scheduler", "store", "node_name", "kernel", "machine_address"]


def test_an_invalid_setting_is_reported_with_its_file_and_line(tmp_path: Path) -> None:
    (tmp_path / "podium.yaml").write_text("nodes: 1\nimages:\n  web: a\n  db: 5\n")
    with pytest.raises(ConfigError, match=r"podium\.yaml: line 4: images\.db: expected a program"):
        load(tmp_path / "podium.yaml", ClusterConfig())


@pytest.mark.parametrize(
    "section",
    [{"classes": "nginx"}, {"classes": ["kong"]}, {"port": 80}, {"httpPort": True}, {"httpPort": 1, "httpsPort": 1}],
)
def test_a_wrong_ingress_section_is_refused(section):
    with pytest.raises(ConfigError, match=r"ingress\."):
        settings({"ingress": section})


def test_a_cluster_in_a_container_refuses_ingress_ports():
    config = ClusterConfig(**settings({"ingress": {"httpPort": 8080}}))
    with pytest.raises(CommandError, match="chooses its Ingress ports"):
        start_in_container(Namespace(members=1, join=None), replace(config, data_dir=Path("unused")))
