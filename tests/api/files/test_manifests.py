"""A file that cannot be parsed is refused with its line and the cause."""

import json

import pytest

from orchestrator.api.files.manifests import InvalidManifest, parse_manifests

HEAD = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: a\ndata:\n"
CONFIG_MAP = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}}


@pytest.mark.parametrize(
    ("rest", "message"),
    [
        ("  a: b\n\tc: d\n", "line 7 is indented with a tab"),
        ("\ta: b\n", "line 6 is indented with a tab"),
        ("  a: b\n   c: d\n", "line 7 has an unexpected colon"),
        ("  a: b\n c: d\n", "line 7 is not indented like the other entries"),
        ("  a: b\n  c:d\n  e: f\n", "line 7 has no space after the colon"),
        ('  a: "b\n  c: d\n', "line 6 opens a quote that is never closed"),
        ("  a: [b\n  c: d\n", "line 6 opens a '['"),
        ("  a:\xa0b\n  c: d\n", "line 6 has a non-breaking or wide space after the colon"),
        ("  a: @b\n", "line 6 has a value that begins with a reserved character"),
        ("  a: *.example.com\n", "line 6 has a value that begins with '*'"),
        ("  a: *b\n", "line 6 refers to an anchor that is not defined"),
        ('  a: "C:\\dir"\n', "line 6 has an invalid backslash escape"),
        ("  a: {{ .Values.a }}\n", "line 6 has a template expression"),
        ("  a: b\n<<<<<<< HEAD\n  c: d\n", "line 7 has the marker of a merge conflict"),
        ("  a: b\x9b\n", "line 6 has the control character U+009B"),
        ("  a: b\n" + HEAD, "line 7 begins another object; put a line with --- before it"),
        ("---\napiVersion: v1\nKind: Pod\n", "line 7: expected an object with apiVersion and kind, but kind is not"),
        ("---\nkind: List\nitems:\n-\n", "line 9: expected an object with apiVersion and kind, found nothing"),
        ("---\n" + HEAD.replace(": a", ": 42"), "line 7: metadata.name must be text, but is the number 42"),
    ],
)
def test_an_error_has_the_file_the_line_and_the_cause(rest, message):
    with pytest.raises(InvalidManifest) as raised:
        parse_manifests("web.yaml", HEAD + rest)
    assert str(raised.value).startswith(f"web.yaml: {message}")


@pytest.mark.parametrize("ensure_ascii", [True, False])
def test_json_may_contain_what_yaml_forbids(ensure_ascii):
    obj = {**CONFIG_MAP, "data": {"a": "\x9b\x7f\x85\u2028\U0001f600"}}
    [manifest] = parse_manifests("a.json", json.dumps(obj, indent="\t", ensure_ascii=ensure_ascii).encode())
    assert manifest.object == obj
    assert manifest.locate_field(("metadata", "name")).line == 5


def test_json_values_may_follow_each_other():
    manifests = parse_manifests("a.json", f"{json.dumps(CONFIG_MAP)}\n" * 2)
    assert [manifest.locate_field().line for manifest in manifests] == [1, 2]


def test_an_error_in_a_json_file_is_described_as_json():
    with pytest.raises(InvalidManifest, match="line 2 is not valid JSON at column 1: expecting ','"):
        parse_manifests("a.json", '{"kind": "Pod"\n"apiVersion": "v1"}')


def test_a_kustomization_without_a_kind_is_recognized_by_its_file_name():
    with pytest.raises(InvalidManifest, match="this is a kustomization"):
        parse_manifests("deploy/kustomization.yaml", "resources: [web.yaml]")
