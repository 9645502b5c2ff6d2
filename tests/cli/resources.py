"""Sample resources, and a session with canned responses."""

from pathlib import Path
from typing import Any, cast

from orchestrator.cli.remote.connection import ApiConnection, ApiError
from orchestrator.cli.remote.discovery import Discovery
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import CommandSession
from orchestrator.client.kubeconfig import ClusterAccess

PODS = DiscoveredResource("", "v1", "pods", "pod", "Pod", True, ("po",), ("all",), ("get", "list"), ("log",))
SERVICES = DiscoveredResource("", "v1", "services", "service", "Service", True, ("svc",), ("all",))
NODES = DiscoveredResource("", "v1", "nodes", "node", "Node", False, ("no",))
EVENTS = DiscoveredResource("", "v1", "events", "event", "Event", True, ("ev",))
DEPLOYMENTS = DiscoveredResource(
    "apps", "v1", "deployments", "deployment", "Deployment", True, ("deploy",), ("all",), (), ("scale",)
)
OLD_DEPLOYMENTS = DiscoveredResource(
    "apps", "v1beta1", "deployments", "deployment", "Deployment", True, preferred=False
)
METRIC_PODS = DiscoveredResource("metrics.k8s.io", "v1beta1", "pods", "", "PodMetrics", True)
SERVED = (PODS, SERVICES, NODES, EVENTS, DEPLOYMENTS, OLD_DEPLOYMENTS, METRIC_PODS)


class FakeConnection:
    """A fake connection: returns documents by path and 404 for other paths."""

    def __init__(self, documents: dict[str, dict[str, Any]]) -> None:
        self.access = ClusterAccess(server="https://example:6443")
        self.warnings: list[str] = []
        self.asked: list[str] = []
        self._documents = documents

    def get(self, path: str, query: Any = None, *, accept: str = "") -> dict[str, Any]:
        self.asked.append(path)
        if path not in self._documents:
            raise ApiError({"code": 404, "reason": "NotFound", "message": f"{path} not found"})
        return self._documents[path]


def make_session(documents: dict[str, dict[str, Any]] | None = None) -> CommandSession:
    connection = cast(ApiConnection, FakeConnection(documents or {}))
    discovery = Discovery(connection, Path("/nonexistent"), now=0.0)
    discovery._resources = SERVED
    discovery._fresh = True
    return CommandSession(connection, discovery, "default", now=1000.0)
