import tracemalloc
from typing import Any

import orjson
import pytest
from hypothesis import given
from hypothesis import strategies as st

from orchestrator.apimachinery.encoded import encode
from orchestrator.apimachinery.managed_fields.field_sets import sort_field_set
from orchestrator.apiserver.http.encoding.json_cache import _encode_metadata, put_type_meta_first, to_json

META: dict[str, Any] = {"name": "web", "labels": {"a": "ü"}}
MANAGED = [{"manager": "ü", "fieldsV1": {"f:a": {}}}, {"manager": "b", "subresource": "status"}]


@pytest.mark.parametrize("revision", [0, 7])
@pytest.mark.parametrize(
    "obj",
    [
        {"apiVersion": "v1", "kind": "Pod", "metadata": META, "spec": {"a": [1]}, "status": {"phase": "Running"}},
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": META, "data": {"b": "1", "a": "2"}, "immutable": True},
        {"apiVersion": "v1", "kind": "Namespace", "metadata": META, "status": {}},
        {"apiVersion": "v1", "kind": "Thing", "metadata": META},
        {"apiVersion": "v1", "kind": "Thing", "metadata": {}},
        {"apiVersion": "v1", "kind": "Thing", "metadata": {"name": "a", "managedFields": MANAGED, "uid": "u"}},
        {"apiVersion": "v1", "kind": "Thing", "metadata": {"managedFields": [], "uid": "u"}},
        {"apiVersion": "v1", "kind": "Thing", "metadata": {"managedFields": None}},
        {"apiVersion": "v1", "kind": "Thing", "metadata": {"labels": {"managedFields": "x"}, "managedFields": MANAGED}},
    ],
)
def test_what_is_put_together_is_what_would_be_written_whole(obj: dict[str, Any], revision: int) -> None:
    encoded = encode(obj, revision)
    assert to_json(encoded) == orjson.dumps(put_type_meta_first(encoded.decode()))


LIST_KEYS = st.fixed_dictionaries({"name": st.one_of(st.text(max_size=4), st.integers(-5, 500), st.booleans())})
PORT_KEYS = st.fixed_dictionaries({"port": st.integers(1, 120), "protocol": st.sampled_from(["TCP", "UDP"])})
SETS = st.recursive(
    st.just({}),
    lambda inner: st.one_of(
        st.dictionaries(st.text(max_size=4).map("f:{}".format), inner, max_size=4),
        st.dictionaries(LIST_KEYS.map(lambda keys: "k:" + orjson.dumps(keys).decode()), inner, max_size=4),
        st.dictionaries(PORT_KEYS.map(lambda keys: "k:" + orjson.dumps(keys).decode()), inner, max_size=4),
    ),
    max_leaves=12,
)


@given(SETS)
def test_managed_fields_are_in_the_order_of_kubernetes(fields: dict[str, Any]) -> None:
    entry = {"manager": "kubelet", "fieldsType": "FieldsV1", "fieldsV1": fields}
    obj = {"metadata": {"name": "a", "managedFields": [entry]}}
    encoded_fields = orjson.loads(to_json(encode(obj)))["metadata"]["managedFields"][0]["fieldsV1"]
    assert orjson.dumps(encoded_fields) == orjson.dumps(sort_field_set(fields))


def test_cached_text_takes_no_more_memory_than_its_length() -> None:
    parts = [encode({"metadata": {"name": f"{number:01000}"}}).metadata for number in range(99)]
    tracemalloc.start()
    try:
        texts = [_encode_metadata(part) for part in parts]
        allocated_bytes, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert allocated_bytes < 1.5 * sum(map(len, texts))
