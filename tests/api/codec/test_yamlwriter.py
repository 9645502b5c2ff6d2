"""YAML that Podium writes has the same values for Kubernetes."""

import json

import pytest

from orchestrator.api.codec import yamltext
from orchestrator.apiserver.http.encoding.conversion import json_to_yaml
from orchestrator.cli.show.output import format_yaml

STRINGS = ["1234e56", "1e3", "08", "0o7", "y", "N", "yes", "1.0", ".inf", "", "<<", "web", "a\nb"]


@pytest.mark.parametrize("write", [format_yaml, lambda value: json_to_yaml(json.dumps(value).encode())])
def test_keys_and_values_keep_their_types(write):
    document = {"data": {text: text for text in STRINGS}, "others": [1, 1.5, True, None]}
    assert yamltext.parse(write(document)) == document


def test_ordinary_strings_have_no_quotes():
    assert format_yaml({"image": "web", "memory": "1Gi"}) == "image: web\nmemory: 1Gi\n"
