"""The generated requests to a real kube-apiserver and to Podium: what differs, the most frequent difference first."""

from __future__ import annotations

import argparse
import contextlib
import gzip
import json
import re
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import asdict
from http.client import RemoteDisconnected
from pathlib import Path
from typing import Any, NamedTuple

from orchestrator.apimachinery.meta import MAX_GENERATED_BASE
from tests.oracle.cases import Case
from tests.oracle.cases import setup as namespace
from tests.oracle.generated.episodes import requests, setup
from tests.oracle.record import Server, kubernetes

Recorded = tuple[Case, dict[str, Any]]
WAIT_SECONDS = 30
KNOWN = Path(__file__).parent / "known.txt"
WORDS = re.compile(r"body\.message: |body\.details\.causes")
GENERATION = re.compile(r"body\.metadata\.\S*generation: ")
SAMPLE = Path(__file__).parent / "sample.jsonl.gz"
"""Requests with the answers of a real kube-apiserver, which the unit tests send to Podium."""
CHOSEN = frozenset(("nodePort", "healthCheckNodePort"))
FIRST_NODE_PORT = 30000
CHOSEN_PORT = re.compile(r":3\d{4}/")
INTERNAL = re.compile(r"\n@@.*?(?=, [a-z]+[.:\[]|\]\Z|\Z)", re.DOTALL)
"""Matches a diff of two Go structs in a message, which Podium cannot reproduce."""
VALUE = re.compile(r"(?:Invalid|Duplicate|Unsupported) value: ")
PATCHED = re.compile(r'patch: Invalid value: "(?:[^"\\]|\\.)*"')


def prepare(server: Server) -> None:
    """Create what the requests need, and wait until the custom resource is served."""
    for case in (*namespace(), *setup()):
        server.send(case)
    served = Case("served", "GET", "/apis/example.com/v1/namespaces/oracle/gadgets")
    deadline = time.monotonic() + WAIT_SECONDS
    while server.send(served)["code"] != 200:
        assert time.monotonic() < deadline, "the custom resource is not served"
        time.sleep(0.2)


def record(server: Server, seed: int, amount: int) -> Iterator[Recorded]:
    prepare(server)
    for case in requests(seed, amount):
        try:
            yield case, server.send(case)
        except RemoteDisconnected:  # the handler of kube-apiserver panicked, which is no answer to compare with
            print(f"no answer: {case.name}")


def write(path: Path, recorded: Iterable[Recorded]) -> int:
    """One line of JSON for each request and its answer."""
    total = 0
    path.parent.mkdir(parents=True, exist_ok=True)
    with gzip.GzipFile(path, "wb", mtime=0) as sink:
        for case, answer in recorded:
            sink.write(json.dumps([asdict(case), answer], separators=(",", ":")).encode() + b"\n")
            total += 1
    return total


def read(path: Path) -> Iterator[Recorded]:
    with gzip.open(path, "rb") as source:
        for line in source:
            case, answer = json.loads(line)
            yield Case(**{**case, "during": ()}), answer


def differences(wanted: Any, found: Any, path: str = "") -> Iterator[str]:
    """The differences between two answers, one line each."""
    if isinstance(wanted, dict) and isinstance(found, dict):
        for key in sorted(wanted.keys() | found.keys()):
            below = f"{path}.{key}" if path else key
            if key not in found:
                yield f"{below}: missing, wanted {_short(wanted[key])}"
            elif key not in wanted:
                yield f"{below}: not wanted, found {_short(found[key])}"
            else:
                yield from differences(wanted[key], found[key], below)
    elif isinstance(wanted, list) and isinstance(found, list) and len(wanted) == len(found):
        for position, (one, other) in enumerate(zip(wanted, found, strict=True)):
            yield from differences(one, other, f"{path}[{position}]")
    elif wanted != found or type(wanted) is not type(found):
        yield f"{path}: wanted {_short(wanted)}, found {_short(found)}"


def _short(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False)[:700]


def expected(answer: dict[str, Any]) -> dict[str, Any]:
    """The recorded answer; where Kubernetes answers bad input with 500, Podium says 400 in the same words."""
    if answer["code"] == 500:
        return {**answer, "code": 400, "body": {**answer["body"], "code": 400, "reason": "BadRequest"}}
    return answer


def comparable(value: Any, key: str = "") -> Any:
    """The answer without values that each server chooses, and without the text of Go structs in messages."""
    if isinstance(value, dict):
        found = {name: comparable(inner, name) for name, inner in value.items()}
        return _in_order(found) if found.get("kind") == "Status" else found
    if isinstance(value, list):
        made = [comparable(inner, key) for inner in value]
        return _by_manager(made) if key == "managedFields" else made
    if key in CHOSEN and isinstance(value, int) and value >= FIRST_NODE_PORT:
        return "<port>"
    if key == "cells" and isinstance(value, str):
        return CHOSEN_PORT.sub(":<port>/", value)
    return without_objects(value) if key == "message" and isinstance(value, str) else value


def without_suffix(case: Case, answer: dict[str, Any]) -> Any:
    """The answer without the random end of a name that the server made from the request's ``generateName``."""
    metadata = case.body.get("metadata") if case.method == "POST" and isinstance(case.body, dict) else None
    base = metadata.get("generateName") if isinstance(metadata, dict) and not metadata.get("name") else None
    if not base or not isinstance(base, str):
        return answer
    start = re.escape(json.dumps(base[:MAX_GENERATED_BASE])[1:-1])
    return json.loads(re.sub(rf'(?<="{start})[b-df-hj-np-tv-xz24-9]{{5}}(?=\\?")', "<x>", json.dumps(answer)))


def _in_order(status: dict[str, Any]) -> dict[str, Any]:
    """The causes of a refusal in the order of their fields: Go walks over maps in any order."""
    details = status.get("details") or {}
    if len(causes := details.get("causes") or ()) < 2:
        return status
    causes = sorted(causes, key=lambda cause: (cause.get("field", ""), cause.get("message", "")))
    head = status["message"].partition(" is invalid: ")[0]
    return {**status, "details": {**details, "causes": causes}, "message": f"{head} is invalid: <causes>"}


def _by_manager(entries: list[Any]) -> dict[str, Any]:
    """The entries by their managers, so that a difference names one."""
    found: dict[str, Any] = {}
    for entry in entries:
        name = " ".join(str(entry.get(key, "")) for key in ("operation", "manager", "subresource", "apiVersion"))
        found[f"{name} again" if name in found else name] = entry
    return found


def without_objects(message: str) -> str:
    """A message names the object it refuses in Go's form: fields in the order of the struct, or with internal names."""
    message = PATCHED.sub("patch: <object>", INTERNAL.sub("", message))
    found = []
    while named := VALUE.search(message):
        found.append(message[: named.end()])
        message = message[named.end() :]
        if message.startswith(("{", "[", "null", '"{', '"map[')):
            with contextlib.suppress(ValueError):
                message = "<object>" + message[json.JSONDecoder().raw_decode(message)[1] :]
    return "".join((*found, message))


def differing(server: Server, recorded: Iterable[Recorded]) -> Iterator[tuple[Case, list[str]]]:
    """Every request, with what differs in Podium's answer."""
    prepare(server)
    for case, answer in recorded:
        wanted, found = (comparable(without_suffix(case, each)) for each in (expected(answer), server.send(case)))
        if _is_cached(case):
            wanted, found = _without_items(wanted), _without_items(found)
        remark = " (untracked upstream)" if _is_untracked(answer.get("body")) else ""
        yield case, [line + remark for line in differences(wanted, found)]


def _is_untracked(body: Any) -> bool:
    """Whether kube-apiserver has stored an object in which it cannot note managers, as known.txt says."""
    match body:
        case {"kind": "ServiceAccount", "secrets": list(secrets)}:
            return any("name" not in each for each in secrets)
        case {"kind": "Gadget", "spec": {"when": list()}}:
            return True
    return False


def _is_cached(case: Case) -> bool:
    """Whether kube-apiserver may answer from its cache, which lags behind the last write."""
    return case.method == "GET" and case.path.endswith("resourceVersion=0")


def _without_items(answer: dict[str, Any]) -> dict[str, Any]:
    body = answer.get("body")
    return {**answer, "body": {**body, "items": []}} if isinstance(body, dict) and "items" in body else answer


def listed() -> list[re.Pattern[str]]:
    """The differences that remain, as patterns for the name of a request and one line of its differences."""
    lines = (line.strip() for line in KNOWN.read_text().splitlines())
    return [re.compile(line) for line in lines if line and not line.startswith("#")]


def is_reworded(lines: list[str]) -> bool:
    """Whether both refuse the request with the same code and reason, in other words."""
    return all(WORDS.match(line) for line in lines)


def unlisted(case: Case, lines: list[str], known: list[re.Pattern[str]]) -> bool:
    """Whether the answer differs in a way that is not in the list. One that is refused is listed by its message."""
    told = [line for line in lines if line.startswith("body.message: ")] or lines
    if any("stopSignal" in line for line in told):  # A template that keeps the field has changed, as known.txt says.
        told = [line for line in told if not GENERATION.match(line)]
    return not all(any(each.search(f"{case.name}: {line}") for each in known) for line in told)


def agreeing(recorded: Iterable[Recorded], found: Iterable[tuple[Case, list[str]]], amount: int) -> Iterator[Recorded]:
    """About ``amount`` requests of whole episodes without any difference."""
    wrong = {_episode(case) for case, lines in found if lines}
    kept = [(case, answer) for case, answer in recorded if _episode(case) not in wrong]
    last = _episode(kept[min(amount, len(kept)) - 1][0]) if kept else ""
    yield from ((case, answer) for case, answer in kept if _episode(case) <= last)


def _episode(case: Case) -> str:
    return case.name.partition(".")[0]


class Result(NamedTuple):
    requests: int
    differing: int
    reworded: int
    """Objects whose first difference is one of words."""
    listed: int
    groups: dict[str, list[tuple[Case, list[str]]]]
    """The first differences of the other objects, the most frequent kind first."""


def sorted_out(found: Iterable[tuple[Case, list[str]]]) -> Result:
    """What follows a difference about the same object is no difference of its own."""
    total, wrong, reworded, expected, known = 0, 0, 0, 0, listed()
    seen: set[str] = set()
    groups: dict[str, list[tuple[Case, list[str]]]] = defaultdict(list)
    for case, lines in found:
        total += 1
        wrong += bool(lines)
        if lines and _episode(case) not in seen:
            seen.add(_episode(case))
            if is_reworded(lines):
                reworded += 1
            elif unlisted(case, lines, known):
                groups[signature(case, lines)].append((case, lines))
            else:
                expected += 1
    return Result(total, wrong, reworded, expected, dict(sorted(groups.items(), key=lambda item: -len(item[1]))))


def signature(case: Case, lines: list[str]) -> str:
    """A text by which requests with the same kind of difference are grouped."""
    line = next((line for line in lines if ".message" in line), lines[0])
    return f"{case.name.split()[1]}: " + re.sub(r"[-_]?\d+", "#", line)[:160]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("answers", type=Path, help="file of the recorded answers")
    parser.add_argument("--apiserver", help="record the answers first: path of kube-apiserver")
    parser.add_argument("--etcd", help="path of etcd")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--requests", type=int, default=5000)
    parser.add_argument("--show", type=int, default=40, help="how many kinds of differences to print")
    parser.add_argument("--keep", type=int, default=0, help="write so many requests that agree for the unit tests")
    options = parser.parse_args()
    if options.apiserver:
        with kubernetes(options.apiserver, options.etcd) as server:
            print(f"{write(options.answers, record(server, options.seed, options.requests))} answers recorded")
    from tests.oracle.podium import serving

    with tempfile.TemporaryDirectory() as name, serving(Path(name)) as server:
        found = list(differing(server, read(options.answers)))
    result = sorted_out(found)
    if options.keep:
        print(f"{write(SAMPLE, agreeing(read(options.answers), found, options.keep))} requests kept")
    for label, members in list(result.groups.items())[: options.show]:
        case, lines = members[0]
        print(f"\n{len(members)} x {label}\n  {case.name}: {case.method} {case.path}\n  {str(case.payload())[:900]}")
        print("\n".join("    " + line for line in lines[:6]))
    others = sum(map(len, result.groups.values()))
    print(f"\n{result.requests} requests, {result.differing} answers differ")
    print(f"objects: {result.reworded} differ in words, {result.listed} in what known.txt lists, {others} otherwise")
    return bool(others)


if __name__ == "__main__":
    sys.exit(main())
