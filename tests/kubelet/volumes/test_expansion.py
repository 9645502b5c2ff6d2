import pytest

from orchestrator.kubelet.volumes.expansion import find_target_size


@pytest.mark.parametrize(
    ("state", "target"),
    [
        ("NodeResizePending", "2Gi"),
        ("NodeResizeInProgress", "2Gi"),
        ("ControllerResizeInProgress", ""),
        ("NodeResizeInfeasible", ""),
    ],
)
def test_the_node_expands_to_the_allocated_size_only_when_the_resizer_has_handed_over(state, target):
    status = {
        "capacity": {"storage": "1Gi"},
        "allocatedResources": {"storage": "2Gi"},
        "allocatedResourceStatuses": {"storage": state},
        "conditions": [{"type": "FileSystemResizePending", "status": "True"}],
    }
    assert find_target_size({"status": status}, "3Gi") == target
