"""All objects of a new cluster, and the builders of those that are not roles."""

from orchestrator.api.groups.apiregistration import build_built_in_api_services
from orchestrator.apimachinery.addresses import parse_networks
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.aggregation.front_proxy import build_auth_config_data
from orchestrator.apiserver.bootstrap.endpoints import NAME, NAMESPACE, ServerAddress, build_api_endpoints
from orchestrator.apiserver.bootstrap.flow_control import build_flow_control_objects
from orchestrator.apiserver.bootstrap.roles import build_roles_and_bindings
from orchestrator.apiserver.config import ServerConfig

NAMESPACES = ("default", "kube-system", "kube-public", "kube-node-lease")
AUTH_CONFIG = "extension-apiserver-authentication"


def build_bootstrap_objects(config: ServerConfig, client_ca: str = "") -> list[Object]:
    """All bootstrap objects, namespaces first. ``client_ca``: the CA for client certificates, as PEM."""
    return [
        *(build_namespace(name) for name in NAMESPACES),
        *build_roles_and_bindings(config.features),
        *build_priority_classes(),
        *build_api_service(config),
        build_auth_config_map(build_auth_config_data(client_ca, config.front_proxy)),
        build_service_cidr(config),
        *build_built_in_api_services(config.features.served_schema).values(),
        *build_flow_control_objects(),
    ]


def build_namespace(name: str) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "Namespace",
        "metadata": {"name": name, "labels": {"kubernetes.io/metadata.name": name}},
        "spec": {"finalizers": ["kubernetes"]},
        "status": {"phase": "Active"},
    }


def build_priority_classes() -> list[Object]:
    table = (
        ("system-cluster-critical", 2_000_000_000, "Used for system critical pods that must run in the cluster."),
        (
            "system-node-critical",
            2_000_001_000,
            "Used for system critical pods that must not be moved from their node.",
        ),
    )
    return [
        {
            "apiVersion": "scheduling.k8s.io/v1",
            "kind": "PriorityClass",
            "metadata": {"name": name},
            "value": value,
            "description": text,
            "preemptionPolicy": "PreemptLowerPriority",
        }
        for name, value, text in table
    ]


def get_api_service_ip(config: ServerConfig) -> str:
    """The ClusterIP of the Service ``default/kubernetes``: the first address of the service range."""
    return str(parse_networks(config.service_cidr)[0][1])


def build_api_service(config: ServerConfig) -> list[Object]:
    """The Service ``default/kubernetes`` and its endpoints, with this server's address only.

    ``EndpointReconciler`` adds the addresses of other API servers.
    """
    address = get_api_service_ip(config)
    meta: Object = {"name": NAME, "namespace": NAMESPACE}
    service = {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": meta | {"labels": {"component": "apiserver", "provider": "kubernetes"}},
        "spec": {
            "clusterIP": address,
            "clusterIPs": [address],
            "internalTrafficPolicy": "Cluster",
            "ipFamilies": ["IPv6" if ":" in address else "IPv4"],
            "ipFamilyPolicy": "SingleStack",
            "ports": [{"name": "https", "port": 443, "protocol": "TCP", "targetPort": config.advertise_port}],
            "sessionAffinity": "None",
            "type": "ClusterIP",
        },
        "status": {"loadBalancer": {}},
    }
    return [service, *build_api_endpoints([ServerAddress(config.advertise_port, config.advertise_address)])]


def build_auth_config_map(data: dict[str, str]) -> Object:
    """The ConfigMap that tells aggregated API servers which CAs sign the certificates of clients and of this server."""
    meta = {"name": AUTH_CONFIG, "namespace": "kube-system"}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": data}


def add_second_ip_family(stored: Object, wanted: Object) -> Object | None:
    """The default ServiceCIDR of a cluster that has got a second IP family; None if nothing changes."""
    before, after = stored["spec"]["cidrs"], wanted["spec"]["cidrs"]
    return {**stored, "spec": wanted["spec"]} if len(after) == 2 and before == after[:1] else None


def build_service_cidr(config: ServerConfig) -> Object:
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "ServiceCIDR",
        "metadata": {"name": "kubernetes", "finalizers": ["networking.k8s.io/service-cidr-finalizer"]},
        "spec": {"cidrs": [str(network) for network in parse_networks(config.service_cidr)]},
        "status": {
            "conditions": [
                {
                    "type": "Ready",
                    "status": "True",
                    "reason": "",
                    "message": "Kubernetes default Service CIDR is ready",
                    "lastTransitionTime": None,
                }
            ]
        },
    }
