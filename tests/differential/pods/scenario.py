"""A pod, the steps that follow its creation, and what a real kubelet made of them."""

import lzma
from pathlib import Path
from typing import Any

import msgspec

RECORDINGS = Path(__file__).with_name("recordings.jsonl.xz")
MISSING_IMAGE = "missing:1"
MISSING_PROGRAM = "/no/such/program"

Object = dict[str, Any]


class Step(msgspec.Struct, frozen=True):
    action: str
    container: str = ""
    argument: str = ""

    def __str__(self) -> str:
        return " ".join(filter(None, (self.action, self.container, self.argument)))


class Scenario(msgspec.Struct, frozen=True):
    seed: int
    pod: Object
    steps: list[Step]

    @property
    def name(self) -> str:
        return f"pod-{self.seed}"

    @property
    def containers(self) -> dict[str, Object]:
        spec = self.pod["spec"]
        return {container["name"]: container for container in (*spec.get("initContainers", ()), *spec["containers"])}


class Recording(msgspec.Struct, frozen=True):
    scenario: Scenario
    observations: list[Object]
    """The settled observation after each step."""


def read_variable(container: Object, name: str) -> str:
    return next((variable.get("value", "") for variable in container["env"] if variable["name"] == name), "")


def read_recordings(path: Path) -> list[Recording]:
    with lzma.open(path) as lines:
        return [msgspec.json.decode(line, type=Recording) for line in lines]


def write_recordings(path: Path, recordings: list[Recording]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(lzma.compress(b"".join(msgspec.json.encode(recording) + b"\n" for recording in recordings)))
