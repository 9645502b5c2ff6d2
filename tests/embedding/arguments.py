"""Values other than the default for every argument of ``Cluster``."""

from orchestrator.embedding.injection.disk import SimulatedDisk
from orchestrator.embedding.members import Membership
from podium import Behaviour, Rule

ARGUMENTS = [
    ("nodes", 2),
    ("runtime", "process"),
    ("runtime", "docker"),
    ("data_dir", "data"),
    ("serve", True),
    ("clock", "virtual"),
    ("clock", "auto"),
    ("begin", "2030-01-01T00:00:00Z"),
    ("seed", 7),
    ("cpu", "2"),
    ("memory", "4Gi"),
    ("namespace", "kube-public"),
    ("scheduler", {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}),
    ("tap", lambda *message: None),
    ("seat", Membership(disk=SimulatedDisk())),
    ("history", True),
    ("system_pods", True),
    ("service_cidr", "10.200.0.0/20,fd00:10:96::/112"),
    ("service_cidr", "10.200.0.0/20"),
    ("load_balancer_addresses", "192.0.2.10-192.0.2.20"),
    ("behaviours", [Rule(Behaviour(log_lines=("up",)))]),
    ("normal_events", False),
    ("version", "1.35"),
    ("feature_gates", {"ContainerStopSignals": True}),
    ("runtime_config", {"autoscaling/v1": False}),
    ("images", {"job": "true"}),
    ("delays", True),
]
