"""The limits of the small languages, on both sides."""

import random

import pytest

from orchestrator.api.cel.dynamic import compile_dynamic
from orchestrator.apimachinery import jsonpath
from orchestrator.apimachinery.field_selectors import parse_field_selector
from orchestrator.apimachinery.gotemplate import Template, TemplateError
from orchestrator.apimachinery.gotemplate.budget import MAX_STEPS
from orchestrator.apimachinery.selectors import MAX_CHARACTERS, MAX_TERMS, SelectorError, parse_label_selector


@pytest.mark.parametrize("parse", [parse_label_selector, parse_field_selector])
def test_the_terms_and_the_length_of_a_selector_are_limited(parse):
    terms = ",".join(f"k{number}!=v" for number in range(MAX_TERMS))
    assert parse(terms).matches({"k7": "w"})
    assert not parse(terms).matches({"k7": "v"})
    parse("a=b".ljust(MAX_CHARACTERS))
    for text in (f"{terms},a=b", "a=b".ljust(MAX_CHARACTERS + 1)):
        with pytest.raises(SelectorError, match="at most"):
            parse(text)


def test_a_selector_of_many_terms_matches_if_each_term_matches():
    source = random.Random(1)
    forms = ["{}", "!{}", "{}=1", "{}!=1", "{} in (1,2)", "{} notin (2,3)", "{}>1", "{}<3"]
    padding = [f"!absent{number}" for number in range(10)]
    for _ in range(200):
        terms = [source.choice(forms).format(source.choice("ab")) for _ in range(2)]
        labels = {key: source.choice("123") for key in "ab" if source.random() < 0.7}
        expected = all(parse_label_selector(term).matches(labels) for term in terms)
        assert parse_label_selector(",".join(terms + padding)).matches(labels) is expected


def test_the_steps_of_a_template_are_limited():
    loop = Template("{{ range . }}{{ end }}", {})
    assert loop.render(MAX_STEPS - 1) == loop.render(MAX_STEPS, max_steps=None) == ""
    with pytest.raises(TemplateError, match="steps"):
        loop.render(MAX_STEPS)


@pytest.mark.parametrize(
    "text",
    [
        "{{ $a := 1 }}{{ range 99 }}{{ $a = list $a $a }}{{ end }}{{ $a }}",
        '{{ $a := "a" }}{{ range 99 }}{{ $a = print $a $a }}{{ end }}',
        '{{ define "a" }}{{ if lt . 50 }}{{ template "a" add1 . }}{{ template "a" add1 . }}{{ end }}'
        '{{ end }}{{ template "a" 0 }}',
        '{{ printf "%9999999999d" 1 }}',
        '{{ indent 9999999999 "a" }}',
        "{{ until 9999999999 }}",
        "{{ range 9999999999 }}{{ end }}",
        "{{ break }}",
        "{{ 'ab' }}",
        '{{ "\\x" }}',
        "{{ 1e999 }}",
        "{{ " + ".a" * 2000 + " }}",
    ],
    ids=range(12),
)
def test_a_runaway_or_malformed_template_is_an_error(text):
    with pytest.raises(TemplateError):
        Template(text, {}).render({})


def test_the_values_that_a_jsonpath_visits_are_limited():
    limit = jsonpath.BASE_VISITS + 2 * jsonpath.VISITS_PER_VALUE
    assert len(jsonpath.find(f"[{','.join('0' * limit)}]", [1])) == limit
    with pytest.raises(jsonpath.PathError, match="visits"):
        jsonpath.find(f"[{','.join('0' * (limit + 1))}]", [1])


@pytest.mark.parametrize(
    "call",
    ["semver(n + '.0.0')", "quantity(n)", "int(n)", "duration(n + 's')", "ip(n + '.1.1.1')", "cidr('10.0.0.0/' + n)"],
)
def test_thousands_of_digits_are_an_error_of_the_expression(call):
    assert compile_dynamic(call, "n").evaluate("9" * 5000).error
