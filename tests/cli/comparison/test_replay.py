"""``podium`` has the outcomes that kubectl had when the recording was made, apart from the known differences."""

import re
import subprocess
from pathlib import Path

import pytest

from orchestrator.cli import kubectl_advice
from orchestrator.cli.commands import KUBECTL_COMMANDS, list_actions, list_subparsers
from orchestrator.cli.main import index_commands, main
from tests.cli.comparison.known import DIFFERENCES, EXTENSIONS
from tests.cli.comparison.lines import PROGRAM_VERBS
from tests.cli.comparison.outcomes import observe, read_recording, run_in_process
from tests.e2e.binaries import require_binary
from tools.docs.commands import capture_parser

RECORDING = read_recording(Path(__file__).with_name("recording.jsonl.xz"))


def test_the_known_differences_are_those_of_the_recording():
    assert all(entry["reasons"] for entry in RECORDING if "podium" in entry)
    used = {reason for entry in RECORDING for reason in entry.get("reasons", ())}
    assert used == {entry.reason for entry in (*EXTENSIONS, *DIFFERENCES)}


def test_the_manual_lists_each_known_difference():
    page = (Path(__file__).parents[3] / "docs/reference/command-behaviour.md").read_text(encoding="utf-8").lower()
    assert [entry.reason for entry in (*EXTENSIONS, *DIFFERENCES) if entry.reason.lower() not in page] == []


@pytest.mark.slow
@pytest.mark.parametrize("entry", RECORDING, ids=lambda entry: entry["line"])
def test_a_line_has_the_recorded_outcome(entry, request):
    """A known difference is recorded too, so that it cannot grow unnoticed."""
    site = request.getfixturevalue("program_site" if entry["line"].split()[0] in PROGRAM_VERBS else "object_site")
    outcome, errors = observe(run_in_process, site, entry["line"])
    assert outcome == entry.get("podium", entry["kubectl"]), errors


def read_help(*words):
    command = [require_binary("kubectl-1.37"), "--kubeconfig=/dev/null", *words]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


def find_flags(text):
    return {flag for flags in re.findall(r"^    (?:(-\w), )?(--[\w-]+)=", text, re.MULTILINE) for flag in flags if flag}


def list_kubectl_flags(*words):
    text = read_help(*words, "--help")
    subcommands = re.findall(
        r"^  ([a-z-]+)  ", text.partition("Available Commands:")[2].partition("\n\n")[0], re.MULTILINE
    )
    shared = set(subcommands) - set(kubectl_advice.SUBCOMMANDS.get(words[0], "").split())
    return find_flags(text).union(*(list_kubectl_flags(*words, name) for name in shared))


def list_podium_flags(parser):
    actions = list_actions(parser)
    nested = [list_podium_flags(subparser) for action in actions for subparser in list_subparsers(action)]
    return {flag for action in actions for flag in action.option_strings}.union(*nested)


@pytest.mark.e2e
def test_each_command_and_flag_of_kubectl_is_accepted_or_gets_the_advice_to_use_kubectl():
    commands = set(re.findall(r"^  ([a-z-]+)  ", read_help("--help"), re.MULTILINE))
    assert commands - index_commands().keys() <= set(KUBECTL_COMMANDS)
    assert commands & index_commands().keys() == {*kubectl_advice.FLAGS, "certificate", "completion"}
    for verb, missing in kubectl_advice.FLAGS.items():
        own = list_podium_flags(capture_parser(main, verb))
        assert list_kubectl_flags(verb) - own == set(missing.split()), verb
    assert find_flags(read_help("options")) - own == set(kubectl_advice.GLOBAL_FLAGS.split())
