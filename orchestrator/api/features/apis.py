"""The resources that each version of Kubernetes serves, and ``--runtime-config``, which turns them on and off."""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from orchestrator.api.lifecycle import PrereleaseApi, load_apis
from orchestrator.api.schema import Resource, load_schema
from orchestrator.version import DEFAULT_MINOR

GATED_RESOURCES = {
    "clustertrustbundles": "ClusterTrustBundle",
    "podcertificaterequests": "PodCertificateRequest",
    "storageversionmigrations": "StorageVersionMigrator",
    "pods/resize": "InPlacePodVerticalScaling",
}
"""The resources and subresources that are served only while a feature gate is on."""
GATED_PLUGINS = {
    "MutatingAdmissionPolicy": "MutatingAdmissionPolicy",
    "NodeDeclaredFeatureValidator": "NodeDeclaredFeatures",
    "PodTopologyLabels": "PodTopologyLabelsAdmission",
}
"""The admission plugins that run only while a feature gate is on."""
MISSING_RESOURCE_GATES = {
    "compositepodgroups": "CompositePodGroup",
    "evictionrequests": "EvictionRequestAPI",
    "evictions": "EvictionRequestAPI",
    "leasecandidates": "CoordinatedLeaderElection",
    "podcertificaterequests": "PodCertificateRequest",
    "podgroups": "GenericWorkload",
    "resourcepoolstatusrequests": "DRAResourcePoolStatus",
    "workloads": "GenericWorkload",
}
"""The gates without which the optional resources that Podium lacks are of no use."""
SELECTORS = ("api/all", "api/ga", "api/beta", "api/alpha")


def select_resources(minor: int, gates: frozenset[str], switches: Mapping[str, bool]) -> tuple[Resource, ...]:
    """The built-in resources that a version serves. Raises ``ValueError`` for a switch that cannot be followed."""
    switches = {_normalize_key(key): enabled for key, enabled in switches.items()}
    _check_switches(minor, gates, switches)
    selected = []
    for resource, first_minor, last_minor in _iter_resources(minor):
        path = f"{resource.api_version}/{resource.plural}"
        if minor < first_minor and switches.get(path):
            raise ValueError(f"{path} does not exist before Kubernetes 1.{first_minor}")
        if first_minor <= minor <= last_minor and _is_enabled(path, switches) and _is_ungated(resource.plural, gates):
            subresources = {
                name: subresource
                for name, subresource in resource.subresources.items()
                if _is_ungated(f"{resource.plural}/{name}", gates)
            }
            selected.append(replace(resource, subresources=subresources))
    return tuple(selected)


def list_missing_apis(minor: int, gates: frozenset[str], switches: Mapping[str, bool]) -> list[str]:
    """The resources that the switches and gates turn on, but that Podium lacks."""
    needed_gates = {path: MISSING_RESOURCE_GATES.get(path.rpartition("/")[2]) for path in load_apis(minor).missing}
    return [path for path, gate in needed_gates.items() if (not gate or gate in gates) and _is_enabled(path, switches)]


def build_prerelease_resource(api: PrereleaseApi, minor: int = DEFAULT_MINOR) -> Resource:
    stable = load_schema(minor).kind(api.group, "v1", api.kind)
    assert stable is not None
    subresources = {name: replace(entry, version=api.version) for name, entry in stable.subresources.items()}
    return replace(stable, version=api.version, subresources=subresources)


def _iter_resources(minor: int) -> Iterator[tuple[Resource, int, int]]:
    """All resources that Podium can serve, each with the first and last minor versions that have it."""
    apis = load_apis(minor)
    for resource in load_schema(minor).resources:
        yield resource, apis.introduced.get(f"{resource.api_version}/{resource.plural}", 0), minor
    for api in apis.prerelease:
        yield build_prerelease_resource(api, minor), api.first_minor, api.last_minor


def _is_ungated(name: str, gates: frozenset[str]) -> bool:
    return name not in GATED_RESOURCES or GATED_RESOURCES[name] in gates


def _is_enabled(path: str, switches: Mapping[str, bool]) -> bool:
    """Whether a resource is enabled. The most specific switch decides, and only stable versions are on by default."""
    api_version = path.rpartition("/")[0]
    version = api_version.rpartition("/")[2]
    maturity = "alpha" if "alpha" in version else "beta" if "beta" in version else "ga"
    keys = (path, api_version, f"api/{maturity}", "api/all")
    return next((switches[key] for key in keys if key in switches), maturity == "ga")


def _normalize_key(key: str) -> str:
    """Write the core group's ``api/v1``, ``/v1`` and ``/v1/pods`` as ``v1`` and ``v1/pods``."""
    return key if key in SELECTORS else key.removeprefix("api/").removeprefix("/")


def _check_switches(minor: int, gates: frozenset[str], switches: Mapping[str, bool]) -> None:
    if switches == {"api/all": False}:
        raise ValueError("api/all=false alone would leave no API")
    known = {*load_apis(minor).group_versions, *SELECTORS, "legacy"}
    for key in switches:
        if key != key.lower() or (key not in known and key.rpartition("/")[0] not in known):
            raise ValueError(f"expected an API of Kubernetes such as resource.k8s.io/v1beta2, found {key!r}")
    named = {key: enabled for key, enabled in switches.items() if key not in SELECTORS}
    if missing := list_missing_apis(minor, gates, named):
        raise ValueError(f"Podium does not implement the API {missing[0]}")
