"""YAML that Podium writes has the same values for Kubernetes."""

import json
import random

import pytest

from orchestrator.api.codec import yamltext, yamlwriter
from orchestrator.apiserver.http.encoding.conversion import json_to_yaml
from orchestrator.cli.show.output import format_json, format_yaml

STRINGS = ["1234e56", "1e3", "08", "0o7", "y", "N", "yes", "1.0", ".inf", "", "<<", "web", "a\nb"]


@pytest.mark.parametrize("write", [format_yaml, lambda value: json_to_yaml(json.dumps(value).encode())])
def test_keys_and_values_keep_their_types(write):
    document = {"data": {text: text for text in STRINGS}, "others": [1, 1.5, True, None]}
    assert yamltext.parse(write(document)) == document


def test_ordinary_strings_have_no_quotes():
    assert format_yaml({"image": "web", "memory": "1Gi"}) == "image: web\nmemory: 1Gi\n"


PIECES = [
    *STRINGS,
    "- ",
    "%s",
    "\n",
    "\t",
    " ",
    "\x85",
    "\u2028",
    "é",
    "😀",
    ": ",
    "#",
    "\n...\n",
    "---",
    '"',
    "\\",
    "x" * 130,
    "\r",
    "\x1b",
    "\ufeff",
    "'",
    "null",
    "2026-01-02",
    "12:30",
]


def generate_value(chance, depth):
    def generate_text():
        return "".join(chance.choices(PIECES, k=chance.choice([1, 1, 2, 4])))

    roll, size = chance.random(), chance.randrange(4)
    if depth and roll < 0.35:
        keys = [generate_text() if chance.random() < 0.3 else f"key{chance.randrange(9)}" for _ in range(size)]
        return {key: generate_value(chance, depth - 1) for key in keys}
    if depth and roll < 0.6:
        return [generate_value(chance, depth - 1) for _ in range(size)]
    return chance.choice([generate_text(), generate_text(), None, True, 0, 2**63 - 1, -7, 1.5, -2.5e-9])


def test_generated_documents_read_back_unchanged_and_have_the_layout_of_the_libraries():
    chance = random.Random(1)
    for _ in range(500):
        document = {"value": generate_value(chance, 4)}
        text = format_yaml(document)
        assert json.dumps(yamltext.parse(text), sort_keys=True) == json.dumps(document, sort_keys=True)
        assert yamlwriter._dump(document) in (text, f"{text}...\n")
        assert json.loads(format_json(document)) == document
        assert format_json(document) == json.dumps(document, indent=4, ensure_ascii=False).replace("e-09", "e-9")
