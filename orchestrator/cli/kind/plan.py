"""What a configuration of kind means for Podium: settings, notes and refusals."""

from dataclasses import dataclass, field
from typing import Any

from orchestrator.cluster.network.port_mappings import PortMapping
from orchestrator.kubelet.settings import PathMapping

VERSION_VARIABLE = "PODIUM_KIND_KUBERNETES_VERSION"


@dataclass
class NodePlan:
    name: str
    labels: dict[str, str] = field(default_factory=dict)
    mounts: list[PathMapping] = field(default_factory=list)
    kubelet: dict[str, Any] = field(default_factory=dict)

    def build_settings(self) -> dict[str, Any]:
        host_paths = [
            {"nodePath": mount.node_path, "machinePath": mount.machine_path, "readOnly": mount.read_only}
            for mount in self.mounts
        ]
        return self.kubelet | ({"hostPaths": host_paths} if host_paths else {})


@dataclass
class ClusterPlan:
    nodes: list[NodePlan] = field(default_factory=list)
    settings: dict[str, Any] = field(default_factory=dict)
    apiserver: dict[str, Any] = field(default_factory=dict)
    host_ports: list[PortMapping] = field(default_factory=list)
    """The ports of the machine at which the nodes answer."""
    forwarded_ports: list[PortMapping] = field(default_factory=list)
    """Those of ``host_ports`` at which the nodes do not answer by themselves."""
    notes: list[str] = field(default_factory=list)
    refusals: list[str] = field(default_factory=list)

    def note(self, subject: str, text: str) -> None:
        """Accept a field that cannot matter here, or that has a narrower effect than with kind."""
        self.notes.append(f"{subject}: {text}")

    def refuse(self, subject: str, reason: str, alternative: str) -> None:
        self.refusals.append(f"{subject}: {reason}; {alternative}")

    def extend_flag(self, flag: str, text: str) -> None:
        """Add items to a flag of the API server that is a list with commas."""
        self.apiserver[flag] = ",".join(filter(None, (self.apiserver.get(flag), text)))

    def build_settings(self) -> dict[str, Any]:
        """The document for ``podium up --config``."""
        return {
            "runtime": "docker",
            "nodes": len(self.nodes),
            "systemPods": True,
            "ingress": {"enabled": False},
            "apiserver": self.apiserver,
            "kubelet": {"nodes": {node.name: node.build_settings() for node in self.nodes}},
            "portMappings": [mapping.to_document() for mapping in self.forwarded_ports],
            **self.settings,
        }
