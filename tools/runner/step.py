"""A step is one command with a timeout. Running a step yields a result."""

from dataclasses import dataclass, field
from typing import Literal

Suite = Literal["ci", "release", "full"]
Outcome = Literal["passed", "failed", "not run"]

TIMEOUT_SECONDS: dict[Suite, float] = {"ci": 2700, "release": 7200, "full": 7200}
"""The default timeout of a step: at least twice the duration of the longest step of the suite."""


@dataclass(frozen=True, slots=True)
class Step:
    """A shell command that passes if it exits with status 0 before its timeout.

    The command finds the runner's ``python`` first on the PATH, and may write a JUnit report to the file ``$JUNIT``.
    The folder ``$PROGRESS``, if the command creates it, stays for the next attempt on the same commit.
    Exit status 77 means that the step cannot run on this machine; the last line of the output is the reason.
    A step whose tests are all skipped has not run either. A run passes only if every step has passed.
    """

    name: str
    suite: Suite
    command: str
    serial: bool = False
    """Serial steps run one after another: they change the machine's network or Docker, or cannot share the machine."""
    isolated: bool = False
    """Isolated steps have their own network and Docker. They mostly wait, and run one after another."""
    timeout_seconds: float | None = None
    is_gate: bool = False
    """Gates start first. The failure of a gate ends the run."""
    background: bool = False
    """Whether the step only computes, so that it can run with a low priority while other steps wait."""
    blocks_release: bool = False
    """Whether this step of the suite ``full`` also belongs to the suite ``release``, as all steps of ``ci`` do."""
    area: tuple[str, ...] = (".",)
    """The paths whose change makes a release candidate repeat the step, as Git's pathspecs."""

    def belongs_to(self, suite: Suite) -> bool:
        return self.suite == suite or (suite == "release" and (self.suite == "ci" or self.blocks_release))


@dataclass(frozen=True, slots=True)
class Result:
    """The outcome of a step. ``reason`` says why the step failed or did not run."""

    outcome: Outcome
    seconds: float = 0.0
    reason: str = ""
    test_count: int = 0
    skips: dict[str, int] = field(default_factory=dict)
    """The number of tests that pytest skipped, by reason."""
    commit: str = ""
    """The commit that the step has tested. It is empty if the working tree had changes."""
