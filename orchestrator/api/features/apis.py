"""The resources that each version of Kubernetes serves, and ``--runtime-config``, which turns them on and off."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace

from orchestrator.api.schema import PRERELEASE_APIS, PrereleaseApi, Resource, load_schema

INTRODUCED = {
    "admissionregistration.k8s.io/v1/mutatingadmissionpolicies": 36,
    "admissionregistration.k8s.io/v1/mutatingadmissionpolicybindings": 36,
    "certificates.k8s.io/v1/clustertrustbundles": 37,
    "certificates.k8s.io/v1/podcertificaterequests": 37,
    "resource.k8s.io/v1/devicetaintrules": 37,
    "storagemigration.k8s.io/v1/storageversionmigrations": 37,
}
"""The stable resources that not every emulated version has, each with the minor version that added it."""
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
MISSING_APIS = {
    "certificates.k8s.io/v1beta1/podcertificaterequests": "PodCertificateRequest",
    "coordination.k8s.io/v1alpha2/leasecandidates": "CoordinatedLeaderElection",
    "coordination.k8s.io/v1beta1/leasecandidates": "CoordinatedLeaderElection",
    "lifecycle.k8s.io/v1alpha1/evictionrequests": "EvictionRequestAPI",
    "lifecycle.k8s.io/v1alpha1/evictions": "EvictionRequestAPI",
    "resource.k8s.io/v1alpha3/resourcepoolstatusrequests": "DRAResourcePoolStatus",
    "resource.k8s.io/v1beta1/deviceclasses": "DynamicResourceAllocation",
    "resource.k8s.io/v1beta1/resourceclaims": "DynamicResourceAllocation",
    "resource.k8s.io/v1beta1/resourceclaimtemplates": "DynamicResourceAllocation",
    "resource.k8s.io/v1beta1/resourceslices": "DynamicResourceAllocation",
    "scheduling.k8s.io/v1alpha3/compositepodgroups": "CompositePodGroup",
    "scheduling.k8s.io/v1alpha3/podgroups": "GenericWorkload",
    "scheduling.k8s.io/v1alpha3/workloads": "GenericWorkload",
    "scheduling.k8s.io/v1beta1/podgroups": "GenericWorkload",
    "scheduling.k8s.io/v1beta1/workloads": "GenericWorkload",
}
"""The optional resources of Kubernetes that Podium lacks, each with the gate without which it is of no use."""
EMPTY_VERSIONS = frozenset(
    (
        *("apiextensions.k8s.io/v1beta1", "apiregistration.k8s.io/v1beta1", "apps/v1beta1", "apps/v1beta2"),
        *("authentication.k8s.io/v1alpha1", "authentication.k8s.io/v1beta1", "authorization.k8s.io/v1beta1"),
        *("batch/v1beta1", "discovery.k8s.io/v1beta1", "events.k8s.io/v1beta1", "extensions/v1beta1"),
        *(f"flowcontrol.apiserver.k8s.io/v1beta{number}" for number in (1, 2, 3)),
        *("node.k8s.io/v1alpha1", "node.k8s.io/v1beta1", "policy/v1beta1", "storage.k8s.io/v1alpha1"),
        *("rbac.authorization.k8s.io/v1alpha1", "rbac.authorization.k8s.io/v1beta1"),
    )
)
"""The group versions that kube-apiserver accepts in ``--runtime-config`` although they have no resources any more."""
SELECTORS = ("api/all", "api/ga", "api/beta", "api/alpha")


def select_resources(minor: int, gates: frozenset[str], switches: Mapping[str, bool]) -> tuple[Resource, ...]:
    """The built-in resources that a version serves. Raises ``ValueError`` for a switch that cannot be followed."""
    switches = {_normalize_key(key): enabled for key, enabled in switches.items()}
    _check_switches(gates, switches)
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


def list_missing_apis(gates: frozenset[str], switches: Mapping[str, bool]) -> list[str]:
    """The resources that the switches and gates turn on, but that Podium lacks."""
    return [path for path, gate in MISSING_APIS.items() if gate in gates and _is_enabled(path, switches)]


def build_prerelease_resource(api: PrereleaseApi) -> Resource:
    stable = load_schema().kind(api.group, "v1", api.kind)
    assert stable is not None
    subresources = {name: replace(entry, version=api.version) for name, entry in stable.subresources.items()}
    return replace(stable, version=api.version, subresources=subresources)


def _iter_resources(minor: int) -> Iterator[tuple[Resource, int, int]]:
    """All resources that Podium can serve, each with the first and last minor versions that have it."""
    for resource in load_schema().resources:
        yield resource, INTRODUCED.get(f"{resource.api_version}/{resource.plural}", 0), minor
    for api in PRERELEASE_APIS:
        yield build_prerelease_resource(api), api.first_minor, api.last_minor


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


def _check_switches(gates: frozenset[str], switches: Mapping[str, bool]) -> None:
    if switches == {"api/all": False}:
        raise ValueError("api/all=false alone would leave no API")
    known = {
        *(resource.api_version for resource in load_schema().resources),
        *(f"{api.group}/{api.version}" for api in PRERELEASE_APIS),
        *(path.rpartition("/")[0] for path in MISSING_APIS),
        *EMPTY_VERSIONS,
        *SELECTORS,
        "legacy",
    }
    for key in switches:
        if key != key.lower() or (key not in known and key.rpartition("/")[0] not in known):
            raise ValueError(f"expected an API of Kubernetes such as resource.k8s.io/v1beta2, found {key!r}")
    named = {key: enabled for key, enabled in switches.items() if key not in SELECTORS}
    if missing := list_missing_apis(gates, named):
        raise ValueError(f"Podium does not implement the API {missing[0]}")
