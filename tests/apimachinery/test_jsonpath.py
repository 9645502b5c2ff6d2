import pytest

from orchestrator.apimachinery.jsonpath import PathError, find, render

PODS = {
    "kind": "List",
    "items": [
        {"metadata": {"name": "a", "labels": {"x.io/y": "1"}}, "status": {"phase": "Running", "n": 1}},
        {"metadata": {"name": "b"}, "status": {"phase": "Pending", "n": 5}},
    ],
}


@pytest.mark.parametrize(
    ("template", "said"),
    [
        ("{.kind}", "List"),
        ("{.items[*].metadata.name}", "a b"),
        ("{.items[0].metadata.name}", "a"),
        ("{.items[-1].metadata.name}", "b"),
        ("{.items[0:1].metadata.name}", "a"),
        ("{.items[0,1].status.n}", "1 5"),
        ('{range .items[*]}{.metadata.name}{"\\t"}{.status.phase}{"\\n"}{end}', "a\tRunning\nb\tPending\n"),
        ('{.items[?(@.status.phase=="Pending")].metadata.name}', "b"),
        ("{.items[?(@.status.n>2)].metadata.name}", "b"),
        ("{.items[?(@.metadata.labels)].metadata.name}", "a"),
        ("{.items[0].metadata.labels.x\\.io/y}", "1"),
        ("{.items[0]['metadata']['name']}", "a"),
        ("{..name}", "a b"),
        ("{.items[0].metadata.labels}", '{"x.io/y":"1"}'),
        ("name={.items[1].metadata.name}!", "name=b!"),
        ("{.nothing.at.all}", ""),
        ("{$.kind}", "List"),
    ],
)
def test_a_template_renders_as_in_kubectl(template: str, said: str) -> None:
    assert render(template, PODS) == said


@pytest.mark.parametrize(
    "template", ["{.items[}", "{range .items[*]}x", "{end}", "{.items[a b]}", "{.a", '{.items[?(@.a=="b)]}', "{.a b}"]
)
def test_an_invalid_template_is_a_one_line_error(template: str) -> None:
    with pytest.raises(PathError, match=r"^jsonpath: "):
        render(template, PODS)


@pytest.mark.parametrize("path", [".kind", "kind", "{.kind}", "{$.kind}"])
def test_a_path_may_be_written_with_or_without_braces_and_dot(path: str) -> None:
    assert find(path, PODS) == ["List"]


@pytest.mark.parametrize("index", [2, -3])
def test_an_index_beyond_the_end_fails_only_with_strict_indexes(index):
    template = f"{{.items[{index}].metadata.name}}"
    assert render(template, PODS) == ""
    with pytest.raises(PathError, match=f"index {index}, length 2"):
        render(template, PODS, strict_indexes=True)
