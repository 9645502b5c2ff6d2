import json

import pytest
import yaml

from orchestrator.cli.errors import CommandError
from orchestrator.cli.show import output
from tests.cli.resources import DEPLOYMENTS, PODS

POD = {"kind": "Pod", "apiVersion": "v1", "metadata": {"name": "a", "managedFields": [{"manager": "x"}]}}


def test_one_object_is_printed_alone_and_several_in_a_list() -> None:
    alone = json.loads("\n".join(output.format_objects([(PODS, POD)], "json", single=True)))
    both = json.loads("\n".join(output.format_objects([(PODS, POD), (PODS, POD)], "json", single=False)))
    assert alone["metadata"] == {"name": "a"}
    assert (both["kind"], len(both["items"])) == ("List", 2)


def test_managed_fields_are_printed_on_demand() -> None:
    assert "managedFields" in "\n".join(output.format_objects([(PODS, POD)], "yaml", single=True, managed=True))


def test_yaml_reads_back_as_the_object_with_texts_that_look_like_other_things() -> None:
    obj = {"b": "2026-01-01", "a": "true", "n": "1", "text": "x\ny\n", "list": [{"k": None}], "e": ""}
    text = output.format_yaml(obj)
    assert yaml.safe_load(text) == obj
    assert text.index("a:") < text.index("b:")
    assert "text: |" in text


def test_names_include_type_and_group() -> None:
    assert output.format_objects([(DEPLOYMENTS, POD)], "name", single=True) == ["deployment.apps/a"]


def test_custom_columns_show_none_for_a_missing_field() -> None:
    lines = output.format_objects([(PODS, POD)], "custom-columns=N:.metadata.name,IP:.status.podIP", single=False)
    assert lines == ["N   IP", "a   <none>"]


@pytest.mark.parametrize("form", ["xml", "jsonpath", "jsonpath=", "custom-columns="])
def test_an_unknown_output_form_is_refused_with_the_known_ones(form: str) -> None:
    with pytest.raises(CommandError, match=r"there are yaml, json"):
        output.needs_full_objects(form)


def test_a_go_template_is_filled_with_the_object() -> None:
    secret = {"kind": "Secret", "metadata": {"name": "a"}, "data": {"k": "aGk="}}
    form = "go-template={{.metadata.name}} {{.data.k | base64decode}}{{range $k, $v := .data}} {{$k}}{{end}} {{.nope}}"
    assert output.format_objects([(PODS, secret)], form, single=True) == ["a hi k <no value>"]
    with pytest.raises(CommandError, match="go-template: "):
        output.format_objects([(PODS, secret)], "go-template={{", single=True)
