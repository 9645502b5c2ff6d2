"""No gate that is on by default is silently without effect."""

import pytest

from orchestrator.api.features.gaps import (
    GAPS,
    REASONS_FOR_NO_WARNING,
    FieldGaps,
    list_kubelet_warnings,
)
from orchestrator.api.features.gates import list_default_gates, load_gates
from orchestrator.api.features.support import Support, load_support

WARNED_GATES = {gate for gap in GAPS for gate in gap.gates}
INCOMPLETE = (Support.PARTIAL, Support.API_ONLY, Support.MISSING)
MINORS = sorted({stage.minor for gate in load_gates().values() for stage in gate.stages if stage.minor >= 34})


@pytest.mark.parametrize("minor", MINORS)
def test_an_incomplete_default_gate_has_a_warning_or_a_reason_for_none(minor):
    incomplete = {gate for gate in list_default_gates(minor) if load_support()[gate].support in INCOMPLETE}
    assert sorted(incomplete - WARNED_GATES - REASONS_FOR_NO_WARNING.keys()) == []


def test_warnings_and_reasons_are_only_for_gates_that_are_not_implemented():
    assert WARNED_GATES.isdisjoint(REASONS_FOR_NO_WARNING)
    gates = WARNED_GATES | REASONS_FOR_NO_WARNING.keys()
    assert [gate for gate in gates if load_support()[gate].support is Support.IMPLEMENTED] == []


def build_pod(container=None, **spec):
    return {"spec": {"containers": [{"name": "a"}, {"name": "b", **(container or {})}], **spec}}


def mount_host_path(path):
    return build_pod(volumes=[{"name": "v", "hostPath": {"path": path}}])


@pytest.mark.parametrize(
    ("pod", "fields"),
    [
        (build_pod(hostUsers=True), []),
        (build_pod(hostUsers=False), ["spec.hostUsers"]),
        (build_pod(resourceClaims=[]), []),
        (build_pod(resourceClaims=[{"name": "gpu"}]), []),
        (build_pod({"securityContext": {"procMount": "Default"}}), []),
        (build_pod({"securityContext": {"procMount": "Unmasked"}}), ["spec.containers[1].securityContext.procMount"]),
        (build_pod({"volumeMounts": [{"recursiveReadOnly": "IfPossible"}]}), []),
        (
            build_pod({"volumeMounts": [{"recursiveReadOnly": "Enabled"}] * 2}),
            ["spec.containers[1].volumeMounts[0].recursiveReadOnly"],
        ),
        (build_pod(securityContext={"seLinuxChangePolicy": "Recursive"}), []),
        (
            build_pod(securityContext={"seLinuxChangePolicy": "MountOption"}),
            ["spec.securityContext.seLinuxChangePolicy"],
        ),
        (mount_host_path("/var/lib/kubelet/pods"), []),
        (mount_host_path("/var/lib/kubelet/pods-api"), ["spec.volumes[0].hostPath.path"]),
        (mount_host_path("/var/lib/kubelet/pod-resources/kubelet.sock"), ["spec.volumes[0].hostPath.path"]),
    ],
)
def test_only_the_values_that_rely_on_a_gate_cause_a_warning(pod, fields):
    warnings = FieldGaps(list_default_gates(), "docker").list_warnings("Pod", pod)
    assert [warning.partition(": ")[0] for warning in warnings] == fields


@pytest.mark.parametrize(("runtime", "count"), [("docker", 2), ("cri", 0), ("process", 1), ("simulated", 0), ("", 0)])
def test_only_the_runtimes_that_have_a_gap_warn(runtime, count):
    pod = build_pod({"volumeMounts": [{"recursiveReadOnly": "Enabled"}]}, hostUsers=False)
    assert len(FieldGaps(list_default_gates(), runtime).list_warnings("Pod", pod)) == count


@pytest.mark.parametrize(("resource", "count"), [("example.com/gpu", 1), ("deviceclass.resource.kubernetes.io/gpu", 2)])
def test_the_process_runtime_warns_of_devices_from_claims(resource, count):
    pod = build_pod({"resources": {"limits": {resource: "1"}}}, resourceClaims=[{"name": "gpu"}])
    assert len(FieldGaps(list_default_gates(), "process").list_warnings("Pod", pod)) == count


def test_a_gate_that_is_off_causes_no_warning():
    gates = list_default_gates() - {"UserNamespacesSupport"}
    assert FieldGaps(gates, "docker").list_warnings("Pod", build_pod(hostUsers=False)) == []


@pytest.mark.parametrize(("path", "count"), [("/checkpoint/a/b/c", 1), ("flagz", 1), ("/flagzz", 0), ("/pods", 0)])
def test_paths_of_the_kubelet_cause_warnings(path, count):
    assert len(list_kubelet_warnings(path)) == count
