"""The conversions between the editor's text and JSON."""

import json
from random import Random

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.ui.manifests import convert
from tests.ui.awkward import generate_files, generate_widget

HEADER = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n"


def call(operation, **inputs):
    texts = {name: value if isinstance(value, str) else json.dumps(value) for name, value in inputs.items()}
    return convert(operation, json.dumps(texts).encode())


def split(text):
    return [json.loads(manifest["json"]) for manifest in call("split", text=text)["manifests"]]


def build_config_map(data, **metadata):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", **metadata}, "data": data}


@pytest.mark.parametrize("seed", range(5))
def test_the_text_of_an_object_is_read_back_as_that_object(seed):
    random = Random(seed)
    for _ in range(20):
        widget = generate_widget(random, "a")
        text = call("format", original=widget)["text"]
        assert "\r" not in text, "the editor would change it into a line feed"
        saved = json.loads(call("edit", original=widget, text=text)["json"])
        assert json.dumps(saved, sort_keys=True) == json.dumps(widget, sort_keys=True)


@pytest.mark.parametrize("seed", range(3))
def test_imported_files_keep_their_values_when_they_are_joined(seed):
    files = generate_files(seed).values()
    joined = "---\n".join(call("import", text=text)["text"] for text in files)
    assert split(joined) == [obj for text in files for obj in split(text)]


def test_an_imported_file_keeps_its_comments():
    assert call("import", text=f"# mine\n{HEADER}")["text"] == f"# mine\n{HEADER}"


def test_a_block_scalar_at_the_end_of_a_file_has_its_line_break_as_with_kubectl():
    assert split(f"{HEADER}data:\n  a: |\n    b")[0]["data"] == {"a": "b\n"}


def test_the_items_of_a_list_have_their_lines_and_the_values_that_kubectl_reads():
    text = "kind: ConfigMapList\napiVersion: v1\nitems:\n- metadata: {name: a, resourceVersion: '3'}\n"
    text += "  data: [0400, yes, 1234567890123456789]\n- metadata: {name: b, namespace: shop}\n"
    assert split(text)[0] == build_config_map([256, True, 1234567890123456789])
    assert [(one["line"], one["namespace"]) for one in call("split", text=text)["manifests"]] == [(4, ""), (6, "shop")]


@pytest.mark.parametrize("text", [HEADER, HEADER.replace("}", ", resourceVersion: '9', uid: other}")])
def test_an_edit_names_the_version_that_the_user_saw(text):
    original = build_config_map({}, resourceVersion="5", uid="u")
    assert json.loads(call("edit", original=original, text=text)["json"])["metadata"] == original["metadata"]


def test_an_edit_may_change_and_remove_other_metadata():
    original = build_config_map({}, labels={"tier": "old"}, annotations={"note": "x"})
    text = HEADER.replace("}", ", labels: {tier: new}}")
    saved = json.loads(call("edit", original=original, text=text)["json"])
    assert saved["metadata"] == {"name": "a", "labels": {"tier": "new"}}


def test_a_pasted_manifest_is_merged_into_the_latest_version():
    original = build_config_map({"a": "1"}, resourceVersion="5", generation=1)
    latest = build_config_map({"a": "1", "b": "2"}, resourceVersion="6", generation=2)
    merged = call("merge", original=original, latest=latest, text=HEADER + "data: {a: x}")
    expected = call("format", original=latest | {"data": {"a": "x", "b": "2"}})["text"]
    assert merged == {"text": expected, "conflicts": []}


REFUSALS = {
    "empty": ("split", {"text": "# nothing"}, 400, "contains no object"),
    "tab": ("split", {"text": "data:\n\ta: b"}, 400, "line 2 is indented with a tab"),
    "surrogate": ("split", {"text": "\ud800"}, 400, ""),
    "bytes": ("split", {"text": "#" * (3 * 2**20 + 1)}, 413, "larger than 3 MiB"),
    "values": ("split", {"text": {"a": [1] * 250_000}}, 413, "250000"),
    "objects": ("split", {"text": f"{HEADER}---\n" * 1001}, 413, "more than 1,000 objects"),
    "depth": ("split", {"text": f"{HEADER}a: {'[' * 150}{']' * 150}"}, 400, "nested more than 100"),
    "two objects": ("edit", {"text": f"{HEADER}---\n{HEADER}", "original": {"metadata": {}}}, 400, "line 5 begins"),
    "no object": ("format", {"original": []}, 400, "expected the JSON of an object"),
    "no JSON": ("format", {"original": "{"}, 400, "json"),
    "operation": ("delete", {}, 404, ""),
}


@pytest.mark.parametrize("case", REFUSALS)
def test_bad_input_is_refused_with_its_cause(case):
    operation, inputs, code, cause = REFUSALS[case]
    with pytest.raises(StatusError) as refusal:
        call(operation, **inputs)
    assert refusal.value.code == code
    assert cause in refusal.value.message
