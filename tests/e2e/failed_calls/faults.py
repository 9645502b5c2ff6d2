"""Names the calls of a story, and fails one of them."""

import os
import re
from collections import Counter
from contextlib import contextmanager
from random import Random
from typing import NamedTuple

OUTAGE_SECONDS = 10
MESSAGE = "an injected failure"


class Call(NamedTuple):
    """The call with this ``number`` among the equal calls of one ``step`` of a story."""

    step: str
    kind: str
    detail: str
    number: int
    is_write: bool


class Fault(NamedTuple):
    """``mode`` is ``before`` or ``after`` the call's effect, or ``outage``, which fails all calls of the kind."""

    call: Call
    mode: str

    def __str__(self):
        step, kind, detail, number, _ = self.call
        return " ".join(f"{step}: {kind} {detail} #{number} {self.mode}".split())


class Injector:
    def __init__(self, fault, read_clock):
        self.step = ""
        """Calls before the first step belong to the set-up."""
        self.calls = []
        self.fault = fault
        self.failed_at = None
        self._read_clock = read_clock
        self._counts = Counter()

    @contextmanager
    def intercept(self, error, kind, detail="", *, is_write):
        """Wrap one call, and raise ``error`` if that call is to fail."""
        mode = self._choose_mode(kind, detail, is_write) if self.step else None
        if mode in ("before", "outage"):
            raise error
        yield
        if mode == "after":
            raise error

    def _choose_mode(self, kind, detail, is_write):
        self._counts[self.step, kind, detail] += 1
        self.calls.append(Call(self.step, kind, detail, self._counts[self.step, kind, detail], is_write))
        if self.fault and self.fault.call == self.calls[-1]:
            self.failed_at = self._read_clock()
            return self.fault.mode
        is_recent = self.failed_at is not None and self._read_clock() < self.failed_at + OUTAGE_SECONDS
        return "outage" if is_recent and (self.fault.mode, self.fault.call.kind) == ("outage", kind) else None


class Report:
    """The faults for the ``calls`` of an undisturbed run, and their results. A read has no effect to fail after."""

    def __init__(self, calls, pattern):
        self._calls = calls
        faults = (Fault(call, mode) for call in calls for mode in ("before", *["after"] * call.is_write, "outage"))
        self.faults = [fault for fault in faults if re.search(pattern, str(fault))]
        if size := os.environ.get("SWEEP_SAMPLE"):
            self.faults.sort(key=lambda fault: Random(f"{os.environ.get('SWEEP_SEED', '0')} {fault}").random())
            del self.faults[int(size) :]
        self._results = Counter(passed=0, failed=0, unreached=0)

    def record(self, fault, was_reached, problem):
        """The number of repeated calls depends on timing, so only the first call of a write must be reached."""
        if not was_reached and fault.call.is_write and fault.call.number == 1:
            problem = problem or "the call was not made"
        result = "failed" if problem else "passed" if was_reached else "unreached"
        self._results[result] += 1
        print(f"{result:9} {fault}  {problem}", flush=True)

    @property
    def has_passed(self):
        return self._results["passed"] > 0 and not self._results["failed"]

    def __str__(self):
        results = ", ".join(f"{count} {result}" for result, count in self._results.items())
        return f"{len(self._calls)} calls, {len(self.faults)} runs: {results}"
