"""Views, spliced bytes, caches and their indexes."""

from orchestrator.apimachinery.encoded import EncodedObject, decode_part, encode, encode_part
from orchestrator.client.cache import MutableCache
from orchestrator.client.kinds import PODS, find_kind, parse_kind
from orchestrator.client.requests import update_status
from orchestrator.client.splice import extend_map, join_object_parts
from orchestrator.client.view import PartDecoder, View


def pod(name: str, revision: int, *, owner: str = "", node: str = "", app: str = "web") -> EncodedObject:
    metadata: dict[str, object] = {"name": name, "namespace": "default", "uid": f"uid-{name}", "labels": {"app": app}}
    if owner:
        metadata["ownerReferences"] = [{"kind": "ReplicaSet", "name": "rs", "uid": owner, "controller": True}]
    obj = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"nodeName": node}}
    return encode(obj, revision)


def test_a_spliced_body_is_the_object() -> None:
    encoded = pod("a", 7)
    assert decode_part(join_object_parts(encoded.rest, encoded.metadata)) == {
        **encoded.decode(),
        "metadata": decode_part(encoded.metadata),
    }


def test_encoded_maps_of_any_size_can_be_extended() -> None:
    for size in (0, 14, 15, 16, 70_000):
        part = encode_part({str(number): number for number in range(size)})
        extended = decode_part(extend_map(part, encode_part("more") + encode_part(1)))  # type: ignore[arg-type]
        assert len(extended) == size + 1
        assert extended["more"] == 1


def test_a_status_update_has_the_revision_and_the_new_status() -> None:
    view = View(pod("a", 7), PartDecoder())
    body = decode_part(update_status(PODS, view, {"phase": "Running"}).body)
    assert body["metadata"]["resourceVersion"] == "7"
    assert body["status"] == {"phase": "Running"}
    assert body["spec"] == {"nodeName": ""}


def test_equal_specs_are_decoded_once() -> None:
    parts = PartDecoder()
    first, second = View(pod("a", 1), parts), View(pod("b", 2), parts)
    assert first.spec is second.spec
    assert len(parts) == 1


def node(name: str, revision: int) -> EncodedObject:
    labels = {"kubernetes.io/hostname": name, "pool": "of-all-nodes"}
    metadata = {"name": name, "uid": f"uid-{name}", "labels": labels, "annotations": {"note": "the same"}}
    return encode({"apiVersion": "v1", "kind": "Node", "metadata": metadata}, revision)


def lease(name: str, revision: int) -> EncodedObject:
    owner = {"apiVersion": "v1", "kind": "Node", "name": name, "uid": f"uid-{name}"}
    metadata = {"name": name, "namespace": "kube-node-lease", "uid": f"uid-lease-{name}", "ownerReferences": [owner]}
    return encode({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata}, revision)


def test_nodes_share_equal_metadata() -> None:
    first, second = View(node("a", 1), PartDecoder()), View(node("b", 2), PartDecoder())
    assert first.annotations is second.annotations
    assert first.labels["pool"] is second.labels["pool"]
    assert first.labels["kubernetes.io/hostname"] is first.name


def test_the_owner_reference_of_a_lease_shares_the_strings_of_its_node() -> None:
    node_view, view = View(node("a", 1), PartDecoder()), View(lease("a", 2), PartDecoder())
    [owner] = view.meta.ownerReferences
    assert owner.uid is node_view.uid
    assert owner.name is node_view.name
    assert owner == view.meta.ownerReferences[0]
    assert (owner.apiVersion, owner.kind, owner.controller) == ("v1", "Node", None)


def test_the_next_revision_shares_the_key_of_the_previous_one() -> None:
    cache = MutableCache(PODS)
    cache.put(pod("a", 1))
    key = next(cache.keys())
    cache.put(pod("a", 2, app="other"), cache.get_key("default/a"))
    view = cache.get_key("default/a")
    assert view is not None
    assert view.revision == 2
    assert view.key is key


def test_the_cache_of_decoded_parts_is_bounded() -> None:
    parts = PartDecoder(capacity=2)
    for number in range(5):
        parts.decode(encode_part({"n": number}))
    assert len(parts) == 2


def test_indexes_follow_changes() -> None:
    cache = MutableCache(PODS, {"node": lambda view: (view.spec["nodeName"],)})
    cache.put(pod("a", 1, owner="o1", node="n1"))
    cache.put(pod("b", 2, owner="o1", node="n1"))
    cache.put(pod("a", 3, owner="o2", node="n2"))
    assert [view.name for view in cache.by_owner("o1")] == ["b"]
    assert [view.name for view in cache.by_index("node", "n2")] == ["a"]
    cache.remove("default/a", 4)
    assert cache.by_owner("o2") == []
    assert list(cache.values("node")) == ["n1"]
    assert [view.name for view in cache.list("default")] == ["b"]


def test_a_revision_older_than_the_cache_is_ignored() -> None:
    cache = MutableCache(PODS)
    cache.put(pod("a", 5))
    assert cache.put(pod("a", 4)) is None
    assert cache.put(pod("a", 5)) is None
    assert cache.remove("default/a", 3) is None


def test_a_relist_reports_only_differences() -> None:
    cache = MutableCache(PODS)
    cache.replace([pod("a", 1), pod("b", 2)], 2)
    changes = cache.replace([pod("b", 2), pod("c", 5)], 6)
    assert [(change.old and change.old.name, change.new and change.new.name) for change in changes] == [
        (None, "c"),
        ("a", None),
    ]
    assert cache.revision == 6


def test_a_lower_revision_of_the_server_replaces_all_objects() -> None:
    cache = MutableCache(PODS)
    cache.replace([pod("a", 100), pod("b", 90)], 100)
    cache.replace([pod("a", 3)], 5)
    assert [view.revision for view in cache.list()] == [3]
    assert cache.revision == 5


def test_kinds_are_found_by_their_names() -> None:
    assert parse_kind("pods") is PODS
    assert parse_kind("deployments") is parse_kind("deployments.apps")
    assert parse_kind("poddisruptionbudgets").api_version == "policy/v1"
    assert parse_kind("flowschemas").api_version == "flowcontrol.apiserver.k8s.io/v1"
    assert parse_kind("events").api_version == "v1"
    custom = parse_kind("certificates.example.com/v1beta1")
    assert (custom.group, custom.version, custom.resource) == ("example.com", "v1beta1", "certificates")
    assert find_kind("apps/v1", "Deployment").resource == "deployments"  # type: ignore[union-attr]


def test_large_decoded_parts_are_limited_by_their_size() -> None:
    parts = PartDecoder()
    for number in range(20):
        part = encode_part({"data": f"{number:300000}"})
        assert parts.decode(part) is parts.decode(part)
    assert len(parts) == 3


def test_a_part_above_the_size_limit_is_kept_only_until_the_next_part() -> None:
    parts = PartDecoder(max_bytes=100)
    large_part = encode_part({"data": "x" * 200})
    assert parts.decode(large_part) is parts.decode(large_part)
    parts.decode(encode_part({"data": "a"}))
    parts.decode(encode_part({"data": "b"}))
    assert len(parts) == 2
