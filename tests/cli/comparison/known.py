"""The intended differences from kubectl. Each must explain a line of the recording, and stand in the manual."""

import re
import shlex
from collections.abc import Callable
from typing import NamedTuple


class Extension(NamedTuple):
    """An unambiguous form that kubectl refuses. It must have the outcome that kubectl gives to its translation."""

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


def accepts_more(words, kubectl, podium):
    return kubectl["code"] and all(podium["changes"].get(key, "") == value for key, value in kubectl["changes"].items())


EXTENSIONS = (
    Extension("`taint` needs no word `nodes`", r"^taint (?!nodes? )", "taint nodes "),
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
        "the kind of a manifest that `-l` excludes need not exist", r"-f unknown.yaml (-l|--selector)", accepts_more
    ),
    Difference("`--from-env-file` may stand beside `--from-literal`", r"--from-literal.*--from-env-file", accepts_more),
    Difference("`expose` takes a StatefulSet", r"^expose .*sts/db", accepts_more),
    Difference(
        "`get --ignore-not-found` also works with `--sort-by`, and with `-f -l`",
        r"^get .*(--sort-by|-f .* (-l|--selector)).* --ignore-not-found",
        lambda words, kubectl, podium: not kubectl["output"],
    ),
    # Podium refuses more.
    Difference(
        "only `rollout restart`, `status` and `history` take a type alone",
        r"^rollout (undo|pause|resume) \w+( '?-|$)",
        refuses,
    ),
    Difference("`label` and `annotate` refuse a change beside `--list`", r"k=v --list", refuses),
    Difference("`taint` refuses a name beside `-l`", r"^taint .*node-1 -l", refuses),
    Difference("`-o wide` is refused before a write, not after it", r"^(?!get).* -o wide", refuses),
    Difference(
        "a client dry run fails if the real command would fail",
        r"^(delete|scale|set|create|replace) .*--dry-run(=client| |$)",
        refuses,
    ),
    Difference(
        "`set` leaves an object alone if a named container is missing",
        r"^set .*(log=new|-c none|-c 'l\*')",
        changes_less_and_fails,
    ),
    Difference(
        "an argument without an effect is refused",
        r"^set env (?!.*[A-Z][=-])|^auth whoami extra| -f empty|^get --raw|^create .* -- extra",
        refuses,
    ),
    Difference(
        "an empty `-l`, path or name is refused, not ignored",
        r"^rollout .*-l ''|^events --for=pod/( |$)| -f (''|nameless)|--from-file=( |$)",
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
        "if a manifest fails, `-o` of `get` still prints a List, and `-o` of `apply` a single object",
        r"^(get -f|apply -f unknown).* '?-o",
        prints_otherwise,
    ),
    Difference(
        "`get -o` prints an empty List also with `--ignore-not-found`, but not after a failed list",
        r"^get .* '?-o",
        lambda words, kubectl, podium: (
            prints_otherwise(words, kubectl, podium) and (podium["code"] or not kubectl["output"])
        ),
    ),
)

EXAMPLES = """
    delete secrets --all -l app=a
    taint node-1 k=2:NoSchedule
    taint nodes node-1 -l zone=b k=1:NoSchedule
    exec p echo a
    annotate -k overlay k=v
    logs two side -c ''
    delete configmaps a -l app=a
    apply -f shop.yaml -n default
    get -f unknown.yaml -l app=b
    create cm new --from-literal=k=v --from-env-file=settings.env
    create deployment new --image=a,b -- x
    label cm a k=v --list
    taint nodes node-3 j:PreferNoSchedule
    expose sts/db --name=new
    get deploy,sts --sort-by=.metadata.name --ignore-not-found
    label cm a k- k=v
    set image deploy/web -c log '*=new'
    rollout pause deploy
    get cm -l app=none --ignore-not-found -o json
    label cm a k=v -o wide
    delete cm missing --dry-run
    set image cronjob/nightly main=new log=new
    auth whoami extra
    rollout restart deploy -l ''
    get cm a b -w --request-timeout=3s
    delete cm -- a -n shop
    cp p:@/missing copy
    patch cm a -p 'data: {k: new}' --dry-run=server
    rollout undo deploy/web -o yaml
    apply -f a.yaml --dry-run=client -o json
    get -f new.yaml '-ojsonpath={.items[0].metadata.name}'
    run new --image=app --port=80 --expose -o name
"""
"""A line for each entry. Every recording has these lines beside the generated ones."""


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
