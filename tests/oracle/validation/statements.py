"""Builds kube-apiserver with Go's coverage counters, and finds the statements that create a validation error."""

import re
import subprocess
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from tests.oracle.generated.compare import load_known_differences
from tools.kubernetes.files import REPOSITORY
from tools.kubernetes.source import Source

UNREACHABLE = Path(__file__).parent / "unreachable.txt"
MAIN_PACKAGE = "k8s.io/kubernetes/cmd/kube-apiserver"
COVERED_PACKAGE = re.compile(
    r"(?!.*/(install|v\d(alpha|beta)\d)$)k8s.io/(kubernetes/(cmd/kube-apiserver$|pkg/(apis|registry)/)|.*/validation$"
    r"|apiextensions-apiserver/pkg/(apiserver/schema|registry)|apimachinery/pkg/api/validate|apiserver/pkg/registry/rest)"
)
NEW_ERROR = re.compile(
    r"\bfield\.(Invalid|Required|Forbidden|Duplicate|NotSupported|NotFound|Too[A-Z]\w+|TypeInvalid|InternalError)\("
)
FUNCTION = re.compile(r"func (?:\(.*?\) )?(\w+)")


class Statement(NamedTuple):
    file: str
    line: int
    function: str
    code: str
    is_reached: bool

    def __str__(self) -> str:
        return f"{self.file}:{self.line} {self.function}: {self.code}"


def _run_go(directory: Path, *arguments: str) -> str:
    return subprocess.run(["go", *arguments], cwd=directory, check=True, stdout=subprocess.PIPE, text=True).stdout


def build_apiserver(source: Source) -> Path:
    directory = REPOSITORY / ".cache" / f"kubernetes-{source.release}"
    if (binary := directory / "kube-apiserver").exists():
        return binary
    directory.mkdir(parents=True, exist_ok=True)
    go_version = re.findall(r"(?m)^go \S+", source.read_text("go.mod"))
    lines = ["module oracle", *go_version, f"require k8s.io/kubernetes v{source.release}"]
    lines += [
        f"replace k8s.io/{name} => k8s.io/{name} v0{source.release[1:]}" for name in source.modules - {"kubernetes"}
    ]
    (directory / "go.mod").write_text("\n".join(lines) + "\n")
    packages = filter(COVERED_PACKAGE.match, _run_go(directory, "list", "-mod=mod", "-deps", MAIN_PACKAGE).split())
    version = {"gitVersion": f"v{source.release}", "gitMajor": 1, "gitMinor": source.minor}
    stamps = " ".join(f"-X k8s.io/component-base/version.{name}={value}" for name, value in version.items())
    flags = ["-cover", f"-coverpkg={','.join(packages)}", "-gcflags=all=-dwarf=false", f"-ldflags=-s -w {stamps}"]
    _run_go(directory, "build", "-mod=mod", *flags, "-o", str(binary), MAIN_PACKAGE)
    return binary


def iter_statements(source: Source, counters: Path) -> Iterator[Statement]:
    """Yield each call of an error constructor of the package ``field`` within a function."""
    _run_go(counters, "tool", "covdata", "textfmt", "-i=.", "-o=profile.txt")
    blocks = defaultdict(list)
    for row in (counters / "profile.txt").read_text().splitlines()[1:]:
        file, _, numbers = row.removeprefix("k8s.io/").partition(":")
        *span, _, count = map(int, re.findall(r"\d+", numbers))
        blocks[file].append((span[:2], span[2:], count))
    for file in sorted(blocks):
        module, _, path = file.partition("/")
        function = ""
        for number, line in enumerate(source.read_text(path, module).split("\n"), 1):
            function = match[1] if (match := FUNCTION.match(line)) else function
            if call := NEW_ERROR.search(line.partition("//")[0]):
                counts = [count for start, end, count in blocks[file] if start <= [number, call.end()] <= end]
                if counts:
                    yield Statement(file, number, function, line[call.start(1) :], any(counts))


def report_coverage(source: Source, counters: Path) -> str:
    if not any(counters.glob("covcounters.*")):
        return "coverage was not measured, because kube-apiserver was built without -cover"
    statements, patterns = list(iter_statements(source, counters)), load_known_differences(UNREACHABLE)
    excluded = {statement for statement in statements if any(pattern.search(str(statement)) for pattern in patterns)}
    reachable = [statement for statement in statements if statement.is_reached or statement not in excluded]
    lines = [f"reached, but listed as unreachable: {statement}" for statement in reachable if statement in excluded]
    lines += [f"not reached: {statement}" for statement in reachable if not statement.is_reached]
    reached = sum(statement.is_reached for statement in reachable)
    summary = f"{reached} of {len(reachable)} reachable statements reached ({reached / len(reachable):.1%})"
    return "\n".join([*lines, f"{summary}, {len(statements) - len(reachable)} excluded as unreachable"])
