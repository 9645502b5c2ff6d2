"""The generated requests to a real kube-apiserver and to Podium: what differs, the most frequent difference first."""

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
from orchestrator.cli.bench.options import parse_count
from tests.oracle.cases import Case
from tests.oracle.cases import setup as namespace
from tests.oracle.generated.episodes import generate_requests, setup
from tests.oracle.record import ApiServerClient, run_kubernetes
from tests.support.known_differences import read_entries

Recorded = tuple[Case, dict[str, Any]]
WAIT_SECONDS = 30
KNOWN_DIFFERENCES = Path(__file__).parent / "known.txt"
MESSAGE_DIFFERENCE = re.compile(r"body\.message: |body\.details\.causes")
SAMPLE = Path(__file__).parent / "sample.jsonl.gz"
"""Requests with the responses of a real kube-apiserver, which the unit tests send to Podium."""
ALLOCATED_PORT_FIELDS = frozenset(("nodePort", "healthCheckNodePort"))
FIRST_NODE_PORT = 30000
ALLOCATED_PORT = re.compile(r":3\d{4}/")
INTERNAL = re.compile(r"\n(?:@@|  \S+: ).*?(?=, [a-z]+[.:\[]|\]\Z|\Z)", re.DOTALL)
"""Matches the changes that a refused update lists: upstream as a diff of two Go structs, Podium as field paths."""
VALUE = re.compile(r"(?:Invalid|Duplicate|Unsupported) value: ")
PATCHED = re.compile(r'patch: Invalid value: "(?:[^"\\]|\\.)*"')


def prepare(server: ApiServerClient) -> None:
    """Create what the requests need, and wait until the custom resource is served."""
    for case in (*namespace(), *setup()):
        server.send(case)
    served = Case("served", "GET", "/apis/example.com/v1/namespaces/oracle/gadgets")
    deadline = time.monotonic() + WAIT_SECONDS
    while server.send(served)["code"] != 200:
        assert time.monotonic() < deadline, "the custom resource is not served"
        time.sleep(0.2)


def record_responses(server: ApiServerClient, seed: int, amount: int) -> Iterator[Recorded]:
    prepare(server)
    for case in generate_requests(seed, amount):
        try:
            yield case, server.send(case)
        except RemoteDisconnected:  # the handler of kube-apiserver panicked, which is no answer to compare with
            print(f"no answer: {case.name}")


def write_recording(path: Path, recorded: Iterable[Recorded]) -> int:
    """One line of JSON for each request and its response."""
    total = 0
    path.parent.mkdir(parents=True, exist_ok=True)
    with gzip.GzipFile(path, "wb", mtime=0) as sink:
        for case, response in recorded:
            sink.write(json.dumps([asdict(case), response], separators=(",", ":")).encode() + b"\n")
            total += 1
    return total


def read_recording(path: Path) -> Iterator[Recorded]:
    with gzip.open(path, "rb") as source:
        for line in source:
            case, response = json.loads(line)
            yield Case(**{**case, "during": ()}), response


def find_differences(expected: Any, actual: Any, path: str = "") -> Iterator[str]:
    """The differences between two responses, one line each."""
    if isinstance(expected, dict) and isinstance(actual, dict):
        for key in sorted(expected.keys() | actual.keys()):
            child_path = f"{path}.{key}" if path else key
            if key not in actual:
                yield f"{child_path}: missing, wanted {_truncate_json(expected[key])}"
            elif key not in expected:
                yield f"{child_path}: not wanted, found {_truncate_json(actual[key])}"
            else:
                yield from find_differences(expected[key], actual[key], child_path)
    elif isinstance(expected, list) and isinstance(actual, list) and len(expected) == len(actual):
        for position, (expected_item, actual_item) in enumerate(zip(expected, actual, strict=True)):
            yield from find_differences(expected_item, actual_item, f"{path}[{position}]")
    elif expected != actual or type(expected) is not type(actual):
        yield f"{path}: wanted {_truncate_json(expected)}, found {_truncate_json(actual)}"


def _truncate_json(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False)[:700]


def expected_response(response: dict[str, Any]) -> dict[str, Any]:
    """The recorded response. Where Kubernetes answers bad input with 500, Podium returns 400 with the same message."""
    if response["code"] == 500:
        return {**response, "code": 400, "body": {**response["body"], "code": 400, "reason": "BadRequest"}}
    return response


def normalize(value: Any, key: str = "") -> Any:
    """The response without values that each server chooses, and without the text of Go structs in messages."""
    if isinstance(value, dict):
        fields = {name: normalize(inner, name) for name, inner in value.items()}
        return _sort_causes(fields) if fields.get("kind") == "Status" else fields
    if isinstance(value, list):
        items = [normalize(inner, key) for inner in value]
        return _by_manager(items) if key == "managedFields" else items
    if key in ALLOCATED_PORT_FIELDS and isinstance(value, int) and value >= FIRST_NODE_PORT:
        return "<port>"
    if key == "cells" and isinstance(value, str):
        return ALLOCATED_PORT.sub(":<port>/", value)
    return mask_objects(value) if key == "message" and isinstance(value, str) else value


def mask_generated_name(case: Case, response: dict[str, Any]) -> Any:
    """The response without the random end of a name that the server made from the request's ``generateName``."""
    metadata = case.body.get("metadata") if case.method == "POST" and isinstance(case.body, dict) else None
    base = metadata.get("generateName") if isinstance(metadata, dict) and not metadata.get("name") else None
    if not base or not isinstance(base, str):
        return response
    start = re.escape(json.dumps(base[:MAX_GENERATED_BASE])[1:-1])
    return json.loads(re.sub(rf'(?<="{start})[b-df-hj-np-tv-xz24-9]{{5}}(?=\\?")', "<x>", json.dumps(response)))


def _sort_causes(status: dict[str, Any]) -> dict[str, Any]:
    """The causes of an error in the order of their fields: Go walks over maps in any order."""
    details = status.get("details") or {}
    if len(causes := details.get("causes") or ()) < 2:
        return status
    causes = sorted(causes, key=lambda cause: (cause.get("field", ""), cause.get("message", "")))
    head = status["message"].partition(" is invalid: ")[0]
    return {**status, "details": {**details, "causes": causes}, "message": f"{head} is invalid: <causes>"}


def _by_manager(entries: list[Any]) -> dict[str, Any]:
    """The entries by their managers, so that a difference names one."""
    by_manager: dict[str, Any] = {}
    for entry in entries:
        name = " ".join(str(entry.get(key, "")) for key in ("operation", "manager", "subresource", "apiVersion"))
        by_manager[f"{name} again" if name in by_manager else name] = entry
    return by_manager


def mask_objects(message: str) -> str:
    """Mask the rejected object in a message. Go prints its fields in the order of the struct, or with internal
    names."""
    message = PATCHED.sub("patch: <object>", INTERNAL.sub("", message))
    parts = []
    while match := VALUE.search(message):
        parts.append(message[: match.end()])
        message = message[match.end() :]
        if message.startswith(("{", "[", "null", '"{', '"map[')):
            with contextlib.suppress(ValueError):
                message = "<object>" + message[json.JSONDecoder().raw_decode(message)[1] :]
    return "".join((*parts, message))


def compare_responses(server: ApiServerClient, recorded: Iterable[Recorded]) -> Iterator[tuple[Case, list[str]]]:
    """Every request, with what differs in Podium's response."""
    prepare(server)
    for case, response in recorded:
        expected, actual = (
            normalize(mask_generated_name(case, compared))
            for compared in (expected_response(response), server.send(case))
        )
        if _is_cached(case):
            expected, actual = _without_items(expected), _without_items(actual)
        remark = " (untracked upstream)" if _is_untracked(response.get("body")) else ""
        yield case, [line + remark for line in find_differences(expected, actual)]


def _is_untracked(body: Any) -> bool:
    """Whether kube-apiserver has stored an object in which it cannot note managers, as known.txt says."""
    match body:
        case {"kind": "ServiceAccount", "secrets": list(secrets)}:
            return any("name" not in secret for secret in secrets)
        case {"kind": "Gadget", "spec": {"when": list()}}:
            return True
    return False


def _is_cached(case: Case) -> bool:
    """Whether kube-apiserver may answer from its cache, which lags behind the last write."""
    return case.method == "GET" and case.path.endswith("resourceVersion=0")


def _without_items(response: dict[str, Any]) -> dict[str, Any]:
    body = response.get("body")
    return {**response, "body": {**body, "items": []}} if isinstance(body, dict) and "items" in body else response


def load_known_differences(path: Path = KNOWN_DIFFERENCES) -> list[re.Pattern[str]]:
    """The differences that remain, as patterns for the name of a request and one line of its differences."""
    return [re.compile(entry) for entry in read_entries(path)]


def is_reworded(lines: list[str]) -> bool:
    """Whether both refuse the request with the same code and reason, but with different messages."""
    return all(MESSAGE_DIFFERENCE.match(line) for line in lines)


def is_unlisted(case: Case, lines: list[str], known: list[re.Pattern[str]]) -> bool:
    """Whether the response differs in a way that is not in the list. One that is refused is listed by its message."""
    relevant = [line for line in lines if line.startswith("body.message: ")] or lines
    return not all(any(pattern.search(f"{case.name}: {line}") for pattern in known) for line in relevant)


def select_agreeing(
    recorded: Iterable[Recorded], comparisons: Iterable[tuple[Case, list[str]]], amount: int
) -> Iterator[Recorded]:
    """About ``amount`` requests of whole episodes without any difference."""
    wrong = {_episode_name(case) for case, lines in comparisons if lines}
    selected = [(case, response) for case, response in recorded if _episode_name(case) not in wrong]
    last = _episode_name(selected[min(amount, len(selected)) - 1][0]) if selected else ""
    yield from ((case, response) for case, response in selected if _episode_name(case) <= last)


def _episode_name(case: Case) -> str:
    return case.name.partition(".")[0]


class ComparisonResult(NamedTuple):
    requests: int
    differing: int
    reworded: int
    """Objects whose first difference is only in the message."""
    listed: int
    groups: dict[str, list[tuple[Case, list[str]]]]
    """The first differences of the other objects, the most frequent kind first."""


def classify_differences(comparisons: Iterable[tuple[Case, list[str]]]) -> ComparisonResult:
    """Count and group the differences. Only the first difference about an object counts; later ones follow from it."""
    total, wrong, reworded, expected, known = 0, 0, 0, 0, load_known_differences()
    seen: set[str] = set()
    groups: dict[str, list[tuple[Case, list[str]]]] = defaultdict(list)
    for case, lines in comparisons:
        total += 1
        wrong += bool(lines)
        if lines and _episode_name(case) not in seen:
            seen.add(_episode_name(case))
            if is_reworded(lines):
                reworded += 1
            elif is_unlisted(case, lines, known):
                groups[difference_signature(case, lines)].append((case, lines))
            else:
                expected += 1
    return ComparisonResult(
        total, wrong, reworded, expected, dict(sorted(groups.items(), key=lambda item: -len(item[1])))
    )


def difference_signature(case: Case, lines: list[str]) -> str:
    """A text by which requests with the same kind of difference are grouped."""
    line = next((line for line in lines if ".message" in line), lines[0])
    return f"{case.name.split()[1]}: " + re.sub(r"[-_]?\d+", "#", line)[:160]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("answers", type=Path, help="file of the recorded answers")
    parser.add_argument("--apiserver", help="record the answers first: path of kube-apiserver")
    parser.add_argument("--etcd", help="path of etcd")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--requests", type=parse_count, default=5000)
    parser.add_argument("--show", type=int, default=40, help="how many kinds of differences to print")
    parser.add_argument("--keep", type=int, default=0, help="write so many requests that agree for the unit tests")
    parser.add_argument("--version", default="", help="the Kubernetes version that both servers emulate")
    options = parser.parse_args()
    flags = {"emulated-version": options.version} if options.version else {}
    if options.apiserver:
        with run_kubernetes(options.apiserver, options.etcd, [f"--{name}={flags[name]}" for name in flags]) as server:
            print(
                f"{write_recording(options.answers, record_responses(server, options.seed, options.requests))} "
                "answers recorded"
            )
    from tests.oracle.podium import serve_podium

    with tempfile.TemporaryDirectory() as name, serve_podium(Path(name), flags=flags) as server:
        comparisons = list(compare_responses(server, read_recording(options.answers)))
    result = classify_differences(comparisons)
    if options.keep:
        print(
            f"{write_recording(SAMPLE, select_agreeing(read_recording(options.answers), comparisons, options.keep))} "
            "requests kept"
        )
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
