from pathlib import Path

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import manifests

POD = "apiVersion: v1\nkind: Pod\nmetadata: {name: %s}\n"


def get_names(parsed: list[manifests.Manifest]) -> list[str]:
    return [entry.object["metadata"]["name"] for entry in parsed]


def test_several_documents_are_several_objects_and_empty_ones_none() -> None:
    parsed = manifests.parse_manifests("f", POD % "a" + "---\n---\n" + POD % "b")
    assert get_names(parsed) == ["a", "b"]
    assert (parsed[1].source, parsed[1].locate_field().line) == ("f", 6)


def test_the_items_of_a_list_take_its_kind() -> None:
    parsed = manifests.parse_manifests("f", "apiVersion: v1\nkind: PodList\nitems: [{metadata: {name: a}}]")
    assert (parsed[0].object["kind"], parsed[0].object["apiVersion"]) == ("Pod", "v1")


def test_the_items_of_a_plain_list_bring_their_own_kind() -> None:
    text = "apiVersion: v1\nkind: List\nitems: [{apiVersion: v1, kind: Pod, metadata: {name: a}}]"
    assert get_names(manifests.parse_manifests("f", text)) == ["a"]


def test_a_folder_is_read_in_alphabetical_order_and_recursively_on_demand(tmp_path: Path) -> None:
    (tmp_path / "b.yaml").write_text(POD % "b")
    (tmp_path / "a.json").write_text('{"apiVersion":"v1","kind":"Pod","metadata":{"name":"a"}}')
    (tmp_path / "note.txt").write_text("no manifest")
    (tmp_path / "deep").mkdir()
    (tmp_path / "deep" / "c.yml").write_text(POD % "c")
    assert get_names(manifests.read_manifests([str(tmp_path)])) == ["a", "b"]
    assert get_names(manifests.read_manifests([str(tmp_path)], recursive=True)) == ["a", "b", "c"]


def test_values_mean_what_they_mean_to_the_server() -> None:
    text = "{day: 2026-01-02, at: 2026-01-02 03:04:05.10, time: 12:30:45, mode: 0644, on: yes, equal: =, 1: one}"
    data = manifests.parse_manifests("f", POD % "a" + f"data: {text}")[0].object["data"]
    dates = {"day": "2026-01-02", "at": "2026-01-02 03:04:05.10", "time": "12:30:45"}
    assert data == {**dates, "mode": 420, "true": True, "equal": "=", "1": "one"}


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("a: [b", r"f: line 1 opens a '\[' that lacks"),
        ("- a", "f: line 1: expected an object with apiVersion and kind, found a list"),
        ("kind: Pod", "f: line 1: .* apiVersion is not set"),
        ("apiVersion: v1", "f: line 1: .* kind is not set"),
        ("apiVersion: v1\nkind: Pod", "f: line 1: expected metadata with a name in the Pod"),
    ],
)
def test_an_invalid_object_is_reported_with_its_location(text: str, said: str) -> None:
    with pytest.raises(CommandError, match=said):
        manifests.parse_manifests("f", text)


def test_a_missing_file_is_reported() -> None:
    with pytest.raises(CommandError, match="cannot read /nonexistent/x: No such file"):
        manifests.read_manifests(["/nonexistent/x"])


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le"])
@pytest.mark.parametrize("end", ["\n", "\r\n"])
def test_a_file_may_be_saved_in_usual_encodings(tmp_path: Path, encoding: str, end: str) -> None:
    lines = (
        "apiVersion: v1",
        "kind: ConfigMap",
        "metadata: {name: a}",
        "data:",
        "  text: |",
        "    grüße",
        "    日本",
        "",
    )
    byte_order_mark = "\ufeff" if encoding == "utf-16-le" else ""
    (tmp_path / "a.yaml").write_bytes((byte_order_mark + end.join(lines)).encode(encoding))
    [manifest] = manifests.read_manifests([str(tmp_path / "a.yaml")])
    assert manifest.object["data"] == {"text": "grüße\n日本\n"}


def test_another_encoding_is_named_in_the_error(tmp_path: Path) -> None:
    (tmp_path / "a.yaml").write_bytes("kind: grün".encode("latin-1"))
    with pytest.raises(CommandError, match=r"a.yaml: line 1 is not encoded in UTF-8"):
        manifests.read_manifests([str(tmp_path / "a.yaml")])
