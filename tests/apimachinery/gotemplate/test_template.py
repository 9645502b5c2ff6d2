"""Templates in the language of Go's ``text/template``. The expected texts are those of Go."""

from typing import Any

import pytest

from orchestrator.apimachinery.gotemplate import Template, TemplateError

DATA = {
    "name": "web",
    "labels": {"b": "2", "a": "1"},
    "containers": [{"name": "one", "port": 80}, {"name": "two"}],
    "empty": [],
    "none": None,
    "big": 1234567890,
    "half": 0.5,
}


def render(text: str, data: Any = DATA) -> str:
    return Template(text, {"Twice": lambda value: value * 2}).render(data)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("plain", "plain"),
        ("a {{ .name }} b", "a web b"),
        ("a {{- .name -}} b", "awebb"),
        ("a {{- /* said {{ inside */ -}} b", "ab"),
        ("{{ .missing }} {{ .missing.more }} {{ .none }}", "<no value> <no value> <no value>"),
        ("{{ .labels }} {{ .empty }} {{ .big }} {{ .half }}", "map[a:1 b:2] [] 1234567890 0.5"),
        ("{{ .labels.a }}{{ (index .containers 1).name }}", "1two"),
        ("{{ if .empty }}x{{ else if .name }}y{{ else }}z{{ end }}", "y"),
        ("{{ with .labels }}{{ .a }}{{ $.name }}{{ else }}z{{ end }}", "1web"),
        ("{{ with .empty }}x{{ else with .name }}{{ . }}{{ end }}", "web"),
        ("{{ range .containers }}{{ .name }},{{ end }}", "one,two,"),
        ("{{ range $i, $c := .containers }}{{ $i }}={{ $c.name }} {{ end }}", "0=one 1=two "),
        ("{{ range $k, $v := .labels }}{{ $k }}{{ $v }}{{ end }}", "a1b2"),
        ("{{ range .empty }}x{{ else }}none{{ end }}", "none"),
        ("{{ range 5 }}{{ if eq . 1 }}{{ continue }}{{ else if eq . 3 }}{{ break }}{{ end }}{{ . }}{{ end }}", "02"),
        ("{{ $x := 1 }}{{ range .containers }}{{ $x = add $x 1 }}{{ $y := 1 }}{{ end }}{{ $x }}", "3"),
        ('{{ or .missing `""` }}{{ and .name 3 }}{{ or false nil 0 }}{{ not .empty }}', '""30true'),
        ('{{ eq .name "a" "web" }} {{ ne 1 2 }} {{ lt 1 2 }} {{ ge 1 2 }}', "true true true false"),
        ('{{ eq .missing "a" }} {{ eq 1 true }}', "false false"),
        ('{{ printf "%s-%03d %q %v%% %-3d|%.1f" .name 7 "a" true 5 0.25 }}', 'web-007 "a" true% 5  |0.2'),
        ('{{ .name | printf "%s%s" "my" | Twice | len }} {{ slice .name 1 2 }}', "10 e"),
        ('{{ define "T" }}[{{ . }}{{ $ }}]{{ end }}{{ template "T" .name }}', "[webweb]"),
        ('{{ block "U" 1 }}{{ . }}{{ end }}{{ template "U" 2 }}', "12"),
        ('{{ .missing | default "x" | upper | quote }} {{ add 1 2 3 }} {{ div -7 2 }} {{ mod -7 2 }}', '"X" 6 -3 -1'),
        (r"""{{ 'a' }} {{ 0x10 }} {{ 1.5 }} {{ -2 }} {{ "\u00e9}}" }}""", "97 16 1.5 -2 é}}"),
    ],
)  # fmt: skip
def test_a_template_renders_as_in_go(text: str, expected: str) -> None:
    assert render(text) == expected


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("{{ .name", "unclosed action"),
        ("{{ if .name }}x", "an {{ end }} is missing"),
        ("{{ end }}", "unexpected"),
        ("{{ Thrice .name }}", "function 'Thrice' not defined"),
        ("{{ .name .name }}", "can't give an argument"),
        ("{{ (.name }}", "unclosed parenthesis"),
        ("{{ # }}", "unexpected '#'"),
        ("{{ $x }}", "undefined variable"),
        ("{{ index .none 0 }}", "index of untyped nil"),
        ("{{ index .containers 2 }}", "index out of range: 2"),
        ("{{ .name.first }}", "can't evaluate field first"),
        ("{{ range .name }}{{ end }}", "range can't iterate"),
        ("{{ template \"T\" . }}", "not defined"),
        ("{{ define \"T\" }}{{ template \"T\" }}{{ end }}{{ template \"T\" }}", "nested templates"),
        ("{{ if 1 }}" * 200, "nested blocks"),
        ("{{ " + "(" * 200, "unclosed action"),
        ("{{ " + "(" * 200 + "1" + ")" * 200 + " }}", "nested parentheses"),
        ("{{ div 1 0 }}", "divide by zero"),
        ("{{ lt 1 \"a\" }}", "incompatible types"),
        ("{{ Twice }}", "error calling Twice"),
    ],
)  # fmt: skip
def test_a_wrong_template_is_refused(text: str, message: str) -> None:
    with pytest.raises(TemplateError, match=message):
        render(text)
