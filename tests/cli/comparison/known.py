"""The intended differences from kubectl. An entry that explains no line of the recording fails the tests."""

import re
import shlex
from collections.abc import Callable
from typing import NamedTuple


class Extension(NamedTuple):
    """A form that Podium 0.6.0 accepted. It must have the outcome that kubectl gives to its translation."""

    reason: str
    pattern: str
    translation: str


class Difference(NamedTuple):
    """Lines whose outcomes may differ, but only in the way that ``allows(words, kubectl, podium)`` accepts."""

    reason: str
    pattern: str
    allows: Callable


def refuses(words, kubectl, podium):
    return podium["code"] and not podium["changes"]


def changes_less_and_fails(words, kubectl, podium):
    return podium["code"] and all(kubectl["changes"].get(key, "") == value for key, value in podium["changes"].items())


def prints_otherwise(words, kubectl, podium):
    return (podium["code"], podium["changes"]) == (kubectl["code"], kubectl["changes"])


def orders_taints_otherwise(words, kubectl, podium):
    return (podium["code"], podium["changes"].keys()) == (kubectl["code"], kubectl["changes"].keys())


def changes_only_named_objects(words, kubectl, podium):
    names = {word.rpartition("/")[2] for word in words}
    changed = {key.rpartition("/")[2] for key in podium["changes"]}
    return kubectl["code"] and changed <= names | ({"p", "q"} if words[0] == "drain" else set())


def accepts_more(words, kubectl, podium):
    return kubectl["code"] and all(podium["changes"].get(key, "") == value for key, value in kubectl["changes"].items())


EXTENSIONS = (
    Extension(
        "`--all` beside a selector or a name adds nothing", r"(?:( -l app=a| cm a) --all|--all( -l app=a))", r"\1\2"
    ),
    Extension("`taint` needs no word `nodes`", r"^taint (?!nodes? )", "taint nodes "),
    Extension("`exec` needs no `--` before a command", r"^(exec .*?)(?<! --) (echo a)$", r"\1 -- \2"),
    Extension(
        "`annotate` takes `-k`, which a wrong default makes kubectl refuse",
        r"^annotate -k overlay",
        "annotate -f overlay/b.yaml",
    ),
    Extension("an empty `-c` may stand beside a container's name", r"^(logs two side) -c ''", r"\1"),
)
DIFFERENCES = (
    # Podium does more.
    Difference(
        "a name beside `-l` selects what satisfies both, with a warning",
        r" (a|web|node-1) (-l|--selector)",
        changes_only_named_objects,
    ),
    Difference(
        "`apply`, `create` and `diff` keep a manifest's namespace against `-n`, with a warning",
        r"^(apply|create|diff) .*-f (shop|unknown).yaml.* (-n|--namespace)",
        accepts_more,
    ),
    Difference(
        "the kind of a manifest that `-l` excludes need not exist", r"-f unknown.yaml (-l|--selector)", accepts_more
    ),
    Difference("`--from-env-file` may stand beside `--from-literal`", r"--from-literal.*--from-env-file", accepts_more),
    Difference("a Deployment with several images may have a command", r"--image=a,b.* -- x", accepts_more),
    Difference(
        "`label` and `annotate` make a change also with `--list`",
        r"k=v --list",
        lambda words, kubectl, podium: kubectl["code"] == podium["code"],
    ),
    Difference("a new taint is the last of its list, not the first", r"^taint .*\w:\w+( |$)", orders_taints_otherwise),
    # Podium refuses more.
    Difference("`-o wide` is refused before a write, not after it", r"^(?!get).* -o wide", refuses),
    Difference(
        "a client dry run fails if the real command would fail",
        r"^(delete|scale|set|create) .*--dry-run(=client| |$)",
        refuses,
    ),
    Difference(
        "`set` leaves an object alone if a named container is missing",
        r"^set .*(log=new|-c none|-c 'l\*')",
        changes_less_and_fails,
    ),
    Difference(
        "an argument without an effect is refused",
        r"^set env (?!.*[A-Z][=-])|^auth whoami extra|^diff -f empty|^get --raw",
        refuses,
    ),
    Difference(
        "an empty `-l`, `-f` or name is refused, not ignored",
        r"^rollout .*-l ''|^events --for=pod/( |$)| -f ''",
        refuses,
    ),
    Difference("`get --watch` takes one type or one name", r"^get cm a b (-w|--watch-only)", refuses),
    Difference("an option after `--` is refused, not read as a name", r" cm -- a.* '?-", refuses),
    Difference("`cp` fails for a missing file", r"^cp .*missing", refuses),
    # Podium prints otherwise.
    Difference("every dry run is marked", r"^(taint|patch) .*--dry-run", prints_otherwise),
    Difference(
        "`-o` prints each object after its change, as a document of its own, and no remarks",
        r"^(label|annotate|set|rollout|patch|taint) .* '?-o",
        prints_otherwise,
    ),
    Difference(
        "a client dry run of a manifest adds only a namespace that `-n` gives",
        r"^(apply|create) .*--dry-run(=client)? -o (json|yaml)",
        prints_otherwise,
    ),
    Difference(
        "`get -f` prints a List for several manifests, also if some are missing", r"^get -f .* '?-o", prints_otherwise
    ),
    Difference("`run --expose` creates the Service first", r"^run .*--expose.* -o name", prints_otherwise),
)


def translate(line):
    """The line for kubectl, and the reasons for each change."""
    reasons = []
    for extension in EXTENSIONS:
        line, count = re.subn(extension.pattern, extension.translation, line)
        reasons += [extension.reason] * count
    return line, reasons


def find_reason(line, kubectl, podium):
    for difference in DIFFERENCES:
        if re.search(difference.pattern, line) and difference.allows(shlex.split(line), kubectl, podium):
            return difference.reason
    return None
