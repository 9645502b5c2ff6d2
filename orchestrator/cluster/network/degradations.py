"""The states in which the pods of a cluster do not reach its Services, each with a remedy."""

from orchestrator.apimachinery.addresses import parse_networks
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.network.service_range import is_container_range, uses_network_container
from orchestrator.health import BackgroundWork

NO_SERVICES = "pods reach neither Services nor DNS"
RESTART_REMEDY = "correct that, then restart the cluster"
NEW_CLUSTER = "create another cluster with `podium up NAME`"
EMBEDDED_REMEDY = "use the docker or process runtime with a new data_dir and without service_cidr"
CONTAINER_DOWN = Degradation(
    f"{NO_SERVICES}, because the cluster's network container does not run",
    "check that Docker runs, and read `podium logs --daemon`, which says why the container ended",
)
NFTABLES_TABLES = BackgroundWork(
    "nftables-tables",
    "the rules of Services or NetworkPolicies were removed from the kernel and cannot be restored",
    "check that `nft list ruleset` works",
    min_seconds=0,
)
LOCAL_ADDRESSES = BackgroundWork(
    "local-addresses",
    "addresses of the cluster were removed from this machine and cannot be restored",
    "check that the interface lo is up and that IPv6 is enabled if the cluster uses it",
    min_seconds=0,
)


def find_service_degradation(config: ClusterConfig, runtime: str, *, has_container: bool) -> Degradation | None:
    """Why pods on ``runtime`` cannot reach the Service range of ``config``; None if they can."""
    services = config.service_cidr
    is_loopback = parse_networks(services)[0].is_loopback
    if has_container or (config.kernel and not is_loopback) or (runtime == "process" and is_loopback):
        return None
    if config.kernel:
        return Degradation(f"{NO_SERVICES}, because the Service range {services} is a loopback range", NEW_CLUSTER)
    if uses_network_container(config):
        problem = f"{NO_SERVICES}, because the Service range {services} was chosen for Docker"
        return Degradation(problem, "start the cluster with `--runtime docker`")
    remedy = "run the daemon as root" if not is_loopback else "create a cluster as root"
    if runtime == "process" and is_container_range(services):
        remedy = f"install pasta (package passt) and restart the daemon without its pods, or {remedy}"
    if runtime == "docker" and not config.member and not config.node_name:
        remedy += f", or {NEW_CLUSTER} while a Docker engine runs on this machine"
    return Degradation(f"{NO_SERVICES}, because this user cannot route the Service range {services} to them", remedy)


def describe_shared_range(config: ClusterConfig) -> Degradation:
    return Degradation(
        f"pods may reach the Services and DNS of another running cluster, which also uses {config.service_cidr}",
        f"stop the other cluster and restart this cluster, or {NEW_CLUSTER}",
    )
