from orchestrator.cli.verb.history import format_history
from orchestrator.cli.verb.undelete import build_recreatable_copy


def version(revision: int, author: str, replicas: int, timestamp: str) -> dict:
    metadata = {"name": "web", "uid": "u", "resourceVersion": str(revision), "managedFields": [{"time": timestamp}]}
    return {
        "revision": revision,
        "by": author,
        "object": {"kind": "Deployment", "metadata": metadata, "spec": {"replicas": replicas}},
    }


def test_each_change_has_its_fields_its_time_and_its_author() -> None:
    versions = [version(7, "ann", 3, "2026-01-01T00:00:00Z"), version(9, "podium/hpa", 5, "2026-01-01T00:01:00Z")]
    assert list(format_history(versions, 1_767_225_720.0)) == [
        "revision 7  2m ago  by ann",
        "revision 9  60s ago  by hpa",
        "  spec.replicas: 3 -> 5",
    ]


def test_a_write_that_changed_nothing_is_left_out() -> None:
    versions = [version(7, "ann", 3, "2026-01-01T00:00:00Z"), version(8, "ann", 3, "2026-01-01T00:00:00Z")]
    assert len(list(format_history(versions, 1_767_225_720.0))) == 1


def test_changes_of_the_status_are_listed_on_request() -> None:
    versions = [version(7, "ann", 3, "2026-01-01T00:00:00Z"), version(8, "kubelet", 3, "2026-01-01T00:00:00Z")]
    versions[1]["object"]["status"] = {"ready": True}
    assert len(list(format_history(versions, 1_767_225_720.0))) == 1
    assert "  status: none -> {'ready': True}" in list(format_history(versions, 1_767_225_720.0, status=True))


def test_an_object_comes_back_without_what_the_server_set() -> None:
    service = {
        "kind": "Service",
        "metadata": {"name": "web", "labels": {"a": "b"}, "uid": "u", "resourceVersion": "7", "ownerReferences": [{}]},
        "spec": {"clusterIP": "10.96.0.7", "clusterIPs": ["10.96.0.7"], "ports": [{"port": 80}]},
        "status": {},
    }
    assert build_recreatable_copy(service) == {
        "kind": "Service",
        "metadata": {"name": "web", "labels": {"a": "b"}},
        "spec": {"ports": [{"port": 80}]},
    }
