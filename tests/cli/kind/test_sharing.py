"""``podium kind`` takes kind's command lines, and says what its nodes share with the machine."""

import argparse
from types import SimpleNamespace

import pytest

from orchestrator.apiserver.admission.shared_machine import warn_of_sharing
from orchestrator.cli import kind
from orchestrator.cli.main import parse_arguments


@pytest.mark.parametrize(
    "line",
    [
        "--name get -q --retain create cluster",
        "-q create --retain -n get cluster",
        "-v 1 --name=get create --wait 1m cluster --retain -q",
    ],
)
def test_flags_may_stand_before_and_between_the_words_of_a_command(line):
    kind.arguments(parser := argparse.ArgumentParser())
    options = parse_arguments(parser, line.split())
    assert (options.verb, options.name, options.quiet, options.retain) == ("create", "get", True, True)


@pytest.mark.parametrize(("old", "new", "count"), [(False, True, 1), (True, True, 0), (False, False, 0)])
def test_the_host_network_gets_one_warning(old, new, count):
    old, new = ({"spec": {"template": {"spec": {"hostNetwork": value}}}} for value in (old, new))
    call = SimpleNamespace(warnings=[])
    warn_of_sharing(SimpleNamespace(resource=SimpleNamespace(kind="Deployment"), old=old, new=new, call=call))
    assert len(call.warnings) == count
