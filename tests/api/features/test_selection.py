"""The flags that select a version, feature gates and APIs."""

from pathlib import Path

import pytest

from orchestrator.api.features.apis import GATED_PLUGINS
from orchestrator.api.features.gates import list_default_gates, load_gates
from orchestrator.api.features.support import SWITCHED_GATES, Support, load_support
from orchestrator.apiserver.flags import FlagError, build_server_settings, check_cluster_flags, read_features


def test_every_gate_has_a_statement_of_support():
    assert load_support().keys() == load_gates().keys()
    assert all(entry.note.endswith(".") for entry in load_support().values())
    assert all(load_support()[gate].affects_apiserver for gate in SWITCHED_GATES)


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ({"emulated-version": "1.33"}, "expected a Kubernetes version from 1.34 to 1.38, found '1.33'"),
        ({"emulated-version": "latest"}, "expected a Kubernetes version"),
        ({"feature-gates": "Nonsense=true"}, "has no feature gate 'Nonsense'"),
        ({"feature-gates": "EnvFiles"}, "expected NAME=true or NAME=false, found 'EnvFiles'"),
        ({"feature-gates": "ImageVolume=false"}, "locked to true in Kubernetes 1.37"),
        ({"emulated-version": "1.36", "feature-gates": "HPAGeneration=true"}, "does not exist before Kubernetes 1.37"),
        ({"feature-gates": "ContainerRestartRules=false"}, "RestartAllContainersOnContainerExits is on, but needs"),
        ({"feature-gates": "CBORServingAndStorage=true"}, "does not implement the feature gate CBORServingAndStorage"),
        ({"feature-gates": "WatchList=false"}, "cannot turn the feature gate WatchList off"),
        ({"runtime-config": "example.com/v1"}, "expected an API of Kubernetes"),
        ({"runtime-config": "apps/v9=true"}, "expected an API of Kubernetes"),
        ({"runtime-config": "api/all=false"}, "would leave no API"),
        ({"runtime-config": "resource.k8s.io/v1beta1=true"}, "does not implement the API resource.k8s.io/v1beta1"),
        (
            {"emulated-version": "1.36", "runtime-config": "resource.k8s.io/v1/devicetaintrules=true"},
            "does not exist before Kubernetes 1.37",
        ),
        ({"enable-admission-plugins": "Nonsense"}, "no such plugin: Nonsense"),
        ({"enable-admission-plugins": "EventRateLimit"}, "does not implement EventRateLimit"),
        ({"enable-admission-plugins": "Priority", "disable-admission-plugins": "Priority"}, "names Priority too"),
        ({"disable-admission-plugins": "CertificateSigning"}, "cannot turn CertificateSigning off"),
    ],
)
def test_flags_that_cannot_be_followed_are_refused(flags, message):
    with pytest.raises(FlagError, match=message):
        build_server_settings(flags)


@pytest.mark.parametrize(
    "gates", ["ImageVolume=true", "WatchListClient=false", "ComponentFlagz=false", "kube:MemoryQoS=1"]
)
def test_gates_that_change_no_result_are_accepted(gates):
    assert check_cluster_flags({"feature-gates": gates}, Path())


def test_a_missing_gate_of_nodes_is_refused_only_where_nodes_run():
    flags = {"feature-gates": "QOSReserved=true"}
    assert "QOSReserved" in read_features(flags).gates
    with pytest.raises(FlagError, match="does not implement the feature gate QOSReserved"):
        check_cluster_flags(flags, Path())


def test_switches_for_whole_groups_warn_about_what_is_missing():
    features = read_features({"feature-gates": "AllAlpha=true,AllBeta=true", "runtime-config": "api/all=true"})
    stored_only, missing_gates, missing_apis = features.warnings
    assert "CSIVolumeHealth" in stored_only
    assert "CBORServingAndStorage" in missing_gates
    assert "resource.k8s.io/v1beta1/resourceclaims" in missing_apis


def test_the_most_specific_api_switch_decides():
    features = read_features({"runtime-config": "apps/v1/deployments,apps/v1=false,api/v1=true,api/all=false"})
    served = {resource.plural for resource in features.resources if resource.group}
    assert served == {"deployments"}
    assert features.serves("", "v1", "pods")


def test_a_version_from_yaml_may_be_a_number():
    assert check_cluster_flags({"emulated-version": 1.35}, Path()) == {"emulated-version": "1.35"}


@pytest.mark.parametrize(("plugin", "gate"), GATED_PLUGINS.items())
def test_a_gate_turns_its_admission_plugin_on(plugin, gate):
    flags = {"emulated-version": "1.34"}
    if gate == "NodeDeclaredFeatures":
        flags = {"emulated-version": "1.35"}
    assert plugin not in build_server_settings(flags)["admission"]
    assert plugin in build_server_settings(flags | {"feature-gates": f"{gate}=true"})["admission"]


UNFINISHED_DEFAULT_GATES = {
    "ContainerCheckpoint",
    "KubeletSeparateDiskGC",
    "PodsAPI",
    "SELinuxChangePolicy",
    "SELinuxMount",
    "SELinuxMountReadWriteOncePod",
}
"""The gates that are on by default and could apply to Podium, but on which no component acts."""


def test_only_the_listed_default_gates_have_no_effect():
    without_effect = (Support.MISSING, Support.API_ONLY)
    unfinished = {gate for gate in list_default_gates() if load_support()[gate].support in without_effect}
    assert unfinished == UNFINISHED_DEFAULT_GATES
