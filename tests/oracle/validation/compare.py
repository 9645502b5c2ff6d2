"""Compare Podium's decisions with those of a kube-apiserver, and list the validation errors that no write reached."""

import argparse
import hashlib
import lzma
import os
import re
import sys
import tempfile
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

import orjson

from orchestrator.version import DEFAULT_MINOR, DEFAULT_RELEASE
from tests.oracle.generated.changes import Object
from tests.oracle.generated.compare import find_differences, load_known_differences, prepare
from tests.oracle.podium import serve_podium
from tests.oracle.record import ApiServerClient, run_kubernetes
from tests.oracle.validation.manifests import Sample, Write, load_samples
from tests.oracle.validation.player import Player
from tests.oracle.validation.statements import build_apiserver, report_coverage
from tests.oracle.validation.walk import walk_samples
from tests.support.known_differences import report_stale_entries
from tools.kubernetes.source import Source

RECORDING = Path(__file__).parent / "recording.json.xz"
KNOWN_DIFFERENCES = Path(__file__).parent / "known.txt"
AGREEING = ("same", "wording", "listed")

Recording = dict[str, dict[str, Object]]
"""The outcomes by sample and write."""


class Comparison(NamedTuple):
    verdict: str
    line: str


def list_writes(sample: Sample, minor: int = DEFAULT_MINOR, *, stride: int = 1) -> list[Write]:
    """The unchanged sample, its cases, and one of every ``stride`` writes of the walk."""
    return [Write("create", {}), *sample.cases, *walk_samples(minor)[sample.name][::stride]]


def identify_write(write: Write) -> str:
    return hashlib.blake2s(repr(write).encode(), digest_size=4).hexdigest()


def record_sample(server: ApiServerClient, sample: Sample, writes: Iterable[Write]) -> dict[str, Object]:
    return {identify_write(write): outcome for write, outcome in Player(server, sample).play(writes)}


def read_recording() -> Recording:
    return orjson.loads(lzma.decompress(RECORDING.read_bytes()))


def write_recording(recording: Recording) -> None:
    RECORDING.write_bytes(lzma.compress(orjson.dumps(recording)))


def judge_outcome(expected: Object, actual: Object) -> tuple[str, str]:
    """The most important way in which Podium's outcome differs, and the details."""
    if actual["code"] >= 500:
        return "server error", _format_causes(actual)
    if "object" in expected and "object" in actual and expected["code"] == actual["code"]:
        return _judge_objects(expected["object"], actual["object"])
    if ("object" in expected) != ("object" in actual):
        verdict, refusal = ("only Podium accepts", expected) if "object" in actual else ("only Podium refuses", actual)
        return verdict, _format_causes(refusal)
    if (400 if expected["code"] == 500 else expected["code"]) != actual["code"]:  # Bad input gets no 500 here.
        return "code", f"wanted {_format_causes(expected)}, found {_format_causes(actual)}"
    wanted, found = dict(expected["causes"]), dict(actual["causes"])
    fields = [f"missing {field} ({text})" for field, text in wanted.items() if field not in found]
    fields += [f"extra {field} ({text})" for field, text in found.items() if field not in wanted]
    return "field" if fields else "same" if expected == actual else "wording", "; ".join(fields)


def _judge_objects(expected: Object, actual: Object) -> tuple[str, str]:
    filled = (
        {path: value for path, value in obj.items() if value and value != "<added>"} for obj in (expected, actual)
    )
    emptied = {path for obj in (expected, actual) for path, value in obj.items() if not value}
    # A value that one server removes, and the other sets to zero, is the same value for a Go client.
    wanted, found = (
        {
            path: value
            for path, value in obj.items()
            if value != "<removed>" or emptied.isdisjoint((path, path.rpartition(".")[0]))
        }
        for obj in filled
    )
    if wanted != found:
        return "object", "; ".join(find_differences(wanted, found))
    return "same" if expected == actual else "zero value", "; ".join(find_differences(expected, actual))


def _format_causes(outcome: Object) -> str:
    return f"{outcome['code']} " + "; ".join(f"{field}: {text}" for field, text in outcome.get("causes", ()))


def compare_sample(
    server: ApiServerClient, sample: Sample, writes: Iterable[Write], recording: Recording
) -> Iterator[Comparison]:
    known = load_known_differences(KNOWN_DIFFERENCES)
    for write, actual in Player(server, sample).play(writes):
        expected = recording.get(sample.name, {}).get(identify_write(write))
        verdict, details = (
            judge_outcome(expected, actual) if expected else ("not recorded", "run make oracle-validation")
        )
        line = f"{sample.name} {write.describe()} => {verdict}: {details}".replace("\n", " ")
        is_listed = verdict not in AGREEING and any(pattern.search(line) for pattern in known)
        yield Comparison("listed" if is_listed else verdict, line)


def record_release(source: Source, samples: list[Sample], options: argparse.Namespace) -> Recording:
    """Record the samples. Only the recording of the default release is saved for the tests."""
    apiserver = options.apiserver or str(build_apiserver(source))
    with tempfile.TemporaryDirectory() as counters:
        os.environ["GOCOVERDIR"] = counters
        with run_kubernetes(apiserver, options.etcd or "etcd") as server:
            prepare(server)
            recording = {
                sample.name: record_sample(server, sample, list_writes(sample, source.minor)) for sample in samples
            }
        if source.release == DEFAULT_RELEASE:
            write_recording(read_recording() | recording if options.only else recording)
        if not options.only:
            print(report_coverage(source, Path(counters)))
    return recording


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "--record", nargs="?", const=DEFAULT_RELEASE, metavar="RELEASE", help="record this release first"
    )
    parser.add_argument("--apiserver", help="path of that release's kube-apiserver; by default, Go builds it")
    parser.add_argument("--etcd", help="path of etcd")
    parser.add_argument("--only", default="", help="a regular expression for the KIND/NAME of samples")
    options = parser.parse_args()
    source = Source((options.record or DEFAULT_RELEASE).removeprefix("v"))
    samples = [sample for sample in load_samples() if re.match(options.only, sample.name)]
    if not samples:
        parser.error(f"no sample matches {options.only}")
    recording = record_release(source, samples, options) if options.record else read_recording()
    counts: Counter[str] = Counter()
    listed = []
    with (
        tempfile.TemporaryDirectory() as name,
        serve_podium(Path(name), flags={"emulated-version": f"1.{source.minor}"}) as server,
    ):
        prepare(server)
        for sample in samples:
            for verdict, line in compare_sample(server, sample, list_writes(sample, source.minor), recording):
                counts[verdict] += 1
                if verdict == "listed":
                    listed.append(line)
                if verdict not in AGREEING:
                    print(line)
    print(f"{counts.total()} writes: " + ", ".join(f"{count} {verdict}" for verdict, count in counts.most_common()))
    known = load_known_differences(KNOWN_DIFFERENCES)
    matched = {pattern.pattern for pattern in known if any(map(pattern.search, listed))}
    is_complete = not options.only and source.release == DEFAULT_RELEASE
    return (is_complete and report_stale_entries(KNOWN_DIFFERENCES, matched)) or bool(counts.keys() - AGREEING)


if __name__ == "__main__":
    sys.exit(main())
