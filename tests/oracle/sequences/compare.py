"""Record sequences of writes on a real kube-apiserver, replay them on Podium, and report what differs."""

import argparse
import base64
import contextlib
import gzip
import json
import re
import sys
import tempfile
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from functools import partial
from http.client import RemoteDisconnected
from pathlib import Path
from typing import Any

import orjson

from orchestrator.api.codec import protobuf_writer
from orchestrator.cli.bench.options import parse_count
from tests.oracle.cases import Case, collection
from tests.oracle.generated import compare as requests
from tests.oracle.generated.changes import Object
from tests.oracle.podium import serve_podium
from tests.oracle.record import ApiServerClient, run_kubernetes
from tests.oracle.sequences.samples import CUSTOM_RESOURCES, define_custom_kinds
from tests.oracle.sequences.session import Session
from tests.oracle.sequences.steps import STEPS, Sequence, build_sequence

KNOWN_DIFFERENCES = Path(__file__).parent / "known.txt"
SAMPLE = Path(__file__).parent / "sample.jsonl.gz"
"""Sequences with the responses of a real kube-apiserver, which the unit tests replay on Podium."""
CHANGES = re.compile(r"\n(?:@@|  \S+: )")
"""Matches the start of the changes that a refused update lists."""
CHANGED_FIELD = re.compile(r"\n  \S*?(\w+)(?:\[\d+\])*: ")
"""Matches the last name of a field that Podium lists as changed when it refuses an update."""
AFFECTING_OTHERS = frozenset(
    (
        "APIService",
        "FlowSchema",
        "IngressClass",
        "MutatingAdmissionPolicy",
        "MutatingAdmissionPolicyBinding",
        "MutatingWebhookConfiguration",
        "PodDisruptionBudget",
        "PriorityClass",
        "ServiceCIDR",
        "StorageClass",
        "ValidatingAdmissionPolicy",
        "ValidatingAdmissionPolicyBinding",
        "ValidatingWebhookConfiguration",
    )
)
"""The kinds whose objects can change the answer to a write of another kind."""
THREADS = 16
DECISIONS = ("code", "object", "field", "wording")
"""The classes of differences. A sequence counts for the first class that it has."""


@dataclass(slots=True)
class Outcome:
    """What the replay of one sequence found. It ends when the stored objects differ."""

    steps: int = 0
    listed: set[str] = field(default_factory=set)
    decisions: set[str] = field(default_factory=set)
    """The classes of the unlisted differences."""
    unlisted: list[tuple[Case, list[str]]] = field(default_factory=list)
    only_podium_accepts: list[str] = field(default_factory=list)
    """The writes that Kubernetes refused and Podium made, whether listed or not."""


def prepare(server: ApiServerClient) -> None:
    for case in define_custom_kinds():
        server.send(case)
    requests.prepare(server)
    deadline = time.monotonic() + requests.WAIT_SECONDS
    for resource in CUSTOM_RESOURCES.values():
        while server.send(Case("served", "GET", collection(resource)))["code"] != 200:
            assert time.monotonic() < deadline, f"{resource.plural} are not served"
            time.sleep(0.2)


def run_by_kind[T, R](server: ApiServerClient, run: Callable[[T], R], items: list[T], kinds: list[str]) -> list[R]:
    """The result of ``run`` for each item. Kinds run side by side, but those that affect others run afterwards."""
    results: dict[int, R] = {}

    def run_kind(kind: str) -> None:
        with contextlib.closing(server):
            results.update({index: run(item) for index, item in enumerate(items) if kinds[index] == kind})

    for phase in (set(kinds) - AFFECTING_OTHERS, set(kinds) & AFFECTING_OTHERS):
        with ThreadPoolExecutor(THREADS) as pool:
            list(pool.map(run_kind, sorted(phase, key=kinds.count, reverse=True)))
    return [results[index] for index in range(len(items))]


def record_sequences(server: ApiServerClient, seed: int, amount: int) -> list[Object]:
    prepare(server)
    sequences = [build_sequence(seed, number) for number in range(1, amount + 1)]
    kinds = [sequence.resource.kind for sequence in sequences]
    return run_by_kind(server, partial(record_sequence, server), sequences, kinds)


def record_sequence(server: ApiServerClient, sequence: Sequence) -> Object:
    session = Session(server, sequence.resource.kind, sequence.object_path, has_controllers=True)
    stored, steps = None, []
    for _ in range(STEPS):
        case = sequence.draw_step(stored)
        try:
            response, stored = session.take_step(case)
        except RemoteDisconnected:  # The handler of kube-apiserver panicked, which is no answer to compare with.
            print(f"no answer: {case.name}")
            continue
        request = [case.name, case.method, case.path, case.body, case.headers]
        steps.append({"request": request, "response": response, "stored": stored})
    session.remove_object()
    return {"kind": sequence.resource.kind, "path": sequence.object_path, "steps": steps}


def write_recording(path: Path, sequences: Iterable[Object]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    with gzip.GzipFile(path, "wb", compresslevel=6, mtime=0) as sink:
        for sequence in sequences:
            sink.write(orjson.dumps(sequence) + b"\n")


def read_recording(path: Path) -> Iterator[Object]:
    with gzip.open(path, "rb") as source:
        yield from map(orjson.loads, source)


def load_known_differences() -> list[re.Pattern[str]]:
    return requests.load_known_differences(KNOWN_DIFFERENCES)


def replay_sequence(server: ApiServerClient, sequence: Object, known: list[re.Pattern[str]]) -> Outcome:
    session, outcome = Session(server, sequence["kind"], sequence["path"]), Outcome()
    for step, previous in zip(sequence["steps"], [{"stored": None}, *sequence["steps"]], strict=False):
        case, unlisted = Case(*step["request"]), []
        case = replace(
            case, name=f"{case.name} {step['response']['code']}{_remark(previous['stored'], step['stored'])}"
        )
        outcome.steps += 1
        response, stored = session.take_step(case)
        if response["code"] < 300 <= step["response"]["code"]:
            outcome.only_podium_accepts.append(f"{case.name}: {_describe_outcome(step['response'])}")
        stored_lines = _list_differences({"body": step["stored"]}, {"body": stored})
        for line in dict.fromkeys([*_compare_responses(step["response"], response), *stored_lines]):
            if pattern := next((pattern for pattern in known if pattern.search(f"{case.name}: {line}")), None):
                outcome.listed.add(pattern.pattern)
            else:
                unlisted.append(line)
            if line.startswith("outcome: "):  # Only one server made the write, so the objects differ too.
                break
        if unlisted:
            outcome.unlisted.append((case, unlisted))
            outcome.decisions.add(_classify_difference(step["response"], response, unlisted))
        if stored_lines:
            break
    session.remove_object()
    return outcome


def _classify_difference(expected: Object, actual: Object, lines: list[str]) -> str:
    if requests.expected_response(expected)["code"] != actual["code"]:
        return "code"
    if actual["code"] < 300:
        return "object" if any(line.startswith("body") for line in lines) else "wording"
    wanted, found = (
        {cause.get("field") for cause in response.get("body", {}).get("details", {}).get("causes", ())}
        for response in (expected, actual)
    )
    return "wording" if wanted == found else "field"


def _remark(before: Object | None, after: Object | None) -> str:
    """A note in the name of a step on what kube-apiserver did with the object, for the patterns of known.txt."""
    if before and not after:
        return " removed"
    return " same spec" if before and after and before.get("spec") == after.get("spec") else ""


def _compare_responses(expected: Object, actual: Object) -> list[str]:
    expected = requests.expected_response(expected)
    if expected["code"] != actual["code"]:
        return [f"outcome: wanted {_describe_outcome(expected)}, found {_describe_outcome(actual)}"]
    if "protobuf" in expected and "protobuf" in actual:
        return list(_compare_protobuf(expected, actual))
    (expected_rest, wanted_causes), (actual_rest, found_causes) = _split_causes(expected), _split_causes(actual)
    lines = _list_differences(expected_rest, actual_rest)
    lines += [f"cause missing: {cause}" for cause in sorted(wanted_causes - found_causes)]
    lines += [f"cause not wanted: {cause}" for cause in sorted(found_causes - wanted_causes)]
    wanted, found = (str(response.get("body", {}).get("message")) for response in (expected, actual))
    if "\n@@" in wanted and not any(name.lower() in wanted.lower() for name in CHANGED_FIELD.findall(found)):
        lines.append(f"changed fields: wanted {json.dumps(wanted)}, found {json.dumps(found)}")
    return lines


def _split_causes(response: Object) -> tuple[Object, set[str]]:
    """The response to an invalid object without its causes, which its message repeats, and these causes."""
    body = response.get("body", {})
    if response["code"] != 422 or not (causes := body["details"].get("causes")):
        return response, set()
    details = {key: value for key, value in body["details"].items() if key != "causes"}
    rest = {**body, "details": details, "message": body["message"].partition(" is invalid: ")[0]}
    texts = (f"{cause.get('field')}: {cause['message']}" for cause in causes)
    return {**response, "body": rest}, {requests.mask_objects(CHANGES.split(text)[0]) for text in texts}


def _describe_outcome(response: Object) -> str:
    return f"{response['code']} {json.dumps(response.get('body', {}).get('message', ''))}"


def _compare_protobuf(expected: Object, actual: Object) -> Iterator[str]:
    """The two objects differ in their chosen values, so Podium's encoder has to reproduce the bytes of each server."""
    for server, response in (("kube-apiserver", expected), ("Podium", actual)):
        sent, obj = base64.b64decode(response["protobuf"]["bytes"]), response["protobuf"]["object"]
        if sent != protobuf_writer.encode(obj):
            yield f"protobuf: {server} sent other bytes than the encoder writes"
    yield from _list_differences({**expected, "protobuf": None}, {**actual, "protobuf": None})


def _list_differences(expected: Any, actual: Any) -> list[str]:
    return [] if expected == actual else list(requests.find_differences(*map(requests.normalize, (expected, actual))))


def replay_sequences(server: ApiServerClient, sequences: Iterable[Object]) -> list[Outcome]:
    prepare(server)
    replay, recorded = partial(replay_sequence, server, known=load_known_differences()), list(sequences)
    return run_by_kind(server, replay, recorded, [sequence["kind"] for sequence in recorded])


def print_report(outcomes: list[Outcome], shown: int) -> None:
    groups: dict[str, list[tuple[Case, list[str]]]] = defaultdict(list)
    for outcome in outcomes:
        for case, lines in outcome.unlisted:
            line = next((line for line in lines if line.startswith("body.message")), lines[0])
            groups[re.sub(r"[-_]?\d+", "#", line)[:90]].append((case, lines))
    for members in sorted(groups.values(), key=len, reverse=True)[:shown]:
        case, lines = members[0]
        print(f"\n{len(members)} x {case.name}: {case.method} {case.path}\n  {json.dumps(case.body)[:600]}")
        print("\n".join("    " + line for line in lines[:6]))
    used = {pattern for outcome in outcomes for pattern in outcome.listed}
    print(f"\n{len(outcomes)} sequences, {sum(outcome.steps for outcome in outcomes)} steps compared")
    print(f"{len(used)} of the {len(load_known_differences())} listed differences occurred")
    accepted = [line for outcome in outcomes for line in outcome.only_podium_accepts]
    print(f"{len(accepted)} writes were accepted only by Podium", *(line[:300] for line in accepted), sep="\n  ")
    counts = Counter(min(outcome.decisions, key=DECISIONS.index) for outcome in outcomes if outcome.decisions)
    print(
        f"{counts.total()} sequences have an unlisted difference: "
        + ", ".join(f"{counts[name]} {name}" for name in DECISIONS)
    )


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("recording", type=Path, help="file of the recorded sequences")
    parser.add_argument("--apiserver", help="record the sequences first: path of kube-apiserver")
    parser.add_argument("--etcd", help="path of etcd")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--sequences", type=parse_count, default=1000)
    parser.add_argument("--show", type=int, default=40, help="how many kinds of differences to print")
    parser.add_argument("--keep", type=int, default=0, help="write so many sequences that agree for the unit tests")
    parser.add_argument("--version", default="", help="the Kubernetes version that both servers emulate")
    options = parser.parse_args()
    flags = {"emulated-version": options.version} if options.version else {}
    if options.apiserver:
        with run_kubernetes(options.apiserver, options.etcd, [f"--{name}={flags[name]}" for name in flags]) as server:
            write_recording(options.recording, record_sequences(server, options.seed, options.sequences))
    with tempfile.TemporaryDirectory() as name, serve_podium(Path(name), flags=flags) as server:
        outcomes = replay_sequences(server, read_recording(options.recording))
    if options.keep:
        pairs = zip(read_recording(options.recording), outcomes, strict=True)
        write_recording(SAMPLE, [sequence for sequence, outcome in pairs if not outcome.unlisted][: options.keep])
    print_report(outcomes, options.show)
    return any(outcome.unlisted for outcome in outcomes)


if __name__ == "__main__":
    sys.exit(main())
