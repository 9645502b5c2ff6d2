"""Leader election with a Lease: the holder runs a child actor and stops it before another candidate may take over.

The intervals are client-go's. A candidate measures on its own clock how long ago it saw the holder renew, and never
compares timestamps of the Lease with its clock, so the candidates' clocks may differ.

Two busy components should lead on different machines. If one candidate holds the Leases of both, another candidate
annotates the second Lease. The holder then stops its child, releases the Lease, and lets the others go first.
"""

import asyncio
import math
from contextlib import suppress
from typing import Any, Never, assert_never

from actors import Actor, Ref, Tell
from actors.supervision import ChildSpec
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.timestamps import rfc3339_micro
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import LEASES
from orchestrator.health import BackgroundWork
from orchestrator.occurrences import log_occurrence

LEASE_SECONDS = 15.0
"""A holder that has not renewed the lease for this long may be replaced."""
RENEW_SECONDS = 10.0
"""A holder that could not renew the lease for this long stops leading."""
RETRY_SECONDS = 2.0
"""The interval between attempts to acquire or renew the lease."""
RELEASE_SECONDS = 2.0
"""The timeout for releasing the lease on stop. A release saves the next leader from waiting for it to expire."""
ABSTAIN_SECONDS = 3 * RETRY_SECONDS
"""How long a holder that has handed the lease over leaves it to the other candidates."""
HANDOVER_POLL_SECONDS = 0.25
"""The interval between the attempts of a candidate that has just asked for the lease."""
HANDOVER_ANNOTATION = "podium.dev/handover-requested-by"
ELECTION = BackgroundWork(
    "leader-election",
    "the leader of a component cannot be elected",
    "check that the API server can write the Lease; it needs a majority of the members",
)


class TryAcquire(Tell, wire_name="orchestrator.client.election.Attempt"):
    """Try to acquire or renew the lease."""


class AttemptResult(Tell, wire_name="orchestrator.client.election.Outcome"):
    """The result of the attempt that began at ``asked``. ``held`` is None if the API server did not answer."""

    asked: float
    held: bool | None


class RenewDeadline(Tell, wire_name="orchestrator.client.election.Expire"):
    """Stop leading, unless the lease was renewed again after ``renewed``."""

    renewed: float


class LeaderElector(Actor):
    """Runs the child actor ``spec`` only while ``identity`` holds the lease ``namespace/name``.

    ``apart_from`` names a lease in the same namespace that should have another holder. ``informers`` are those of the
    child, and would otherwise collect its keys for as long as another candidate leads.
    """

    def __init__(
        self,
        client: Client,
        namespace: str,
        name: str,
        identity: str,
        spec: ChildSpec,
        *,
        child_name: str = "leader",
        apart_from: str = "",
        informers: Informers | None = None,
    ) -> None:
        self._client = client
        self._namespace = namespace
        self._name = name
        self._identity = identity
        self._spec = spec
        self._child_name = child_name
        self._child: Ref[Never] | None = None
        self._renewed_at = 0.0
        self._observed_record: tuple[str, str] = ("", "")
        """The holder and renewal time last read; ``_observed_at`` is when they first appeared, on our clock."""
        self._observed_at = 0.0
        self._informers = informers
        self._apart_from = apart_from
        self._abstains_until = self._expects_handover_until = -math.inf

    async def start(self) -> None:
        self.context.ref.tell_nowait(TryAcquire())

    async def receive(self, message: TryAcquire | AttemptResult | RenewDeadline) -> None:
        match message:
            case TryAcquire():
                # The attempt runs in a task, so that an unresponsive server cannot keep a leader from stepping down.
                self.context.task(self._run_attempt(self.context.clock.monotonic()), "attempt")
            case AttemptResult(asked=started_at, held=acquired):
                await self._handle_attempt_result(started_at, acquired)
            case RenewDeadline(renewed=renewed):
                if renewed == self._renewed_at:
                    await self._set_leading(False)
            case _:
                assert_never(message)

    async def stop(self, exit: Any) -> None:
        if self._child is None:
            return
        try:
            await asyncio.wait_for(self._release_lease(), RELEASE_SECONDS)
        except TimeoutError:
            return  # If the release times out, the lease expires by itself.

    @property
    def is_leader(self) -> bool:
        return self._child is not None

    async def _run_attempt(self, started_at: float) -> None:
        acquired: bool | None = None
        try:
            acquired = await self._acquire_or_renew(started_at)
            ELECTION.report_success(subject=self._name)
        except (StatusError, TransportError) as failure:
            self.context.log.info("lease not written", lease=self._name, reason=str(failure))
            ELECTION.report_failure(failure, subject=self._name)
        await self.context.ref.tell(AttemptResult(started_at, acquired))

    async def _handle_attempt_result(self, started_at: float, acquired: bool | None) -> None:
        elapsed = self.context.clock.monotonic() - started_at
        if acquired and elapsed < RENEW_SECONDS:
            self._renewed_at = started_at
            self.context.send_after(RENEW_SECONDS - elapsed, RenewDeadline(started_at))
            await self._set_leading(True)
        elif acquired is False:
            await self._set_leading(False)
        if not self.is_leader and self.context.clock.monotonic() < self._expects_handover_until:
            self.context.send_after(HANDOVER_POLL_SECONDS, TryAcquire())
            return
        jitter = self.context.random.random()
        self.context.send_after(RETRY_SECONDS * (1.0 if self.is_leader else 1.0 + 0.2 * jitter), TryAcquire())

    async def _set_leading(self, is_leader: bool) -> None:
        if is_leader and self._child is None:
            self._child = await self.context.spawn(self._spec, name=self._child_name)
            log_occurrence("became the leader", is_change=True, lease=self._name, identity=self._identity)
        elif not is_leader and self._child is not None:
            child, self._child = self._child, None
            is_handover = self.context.clock.monotonic() < self._abstains_until
            event = "handed the leadership over" if is_handover else "lost the leadership"
            log_occurrence(event, warning=not is_handover, is_change=True, lease=self._name)
            await self.context.stop_child(child)
            if self._informers is not None:
                self._informers.unsubscribe_subtree(child.path)
            if is_handover:
                with suppress(TimeoutError):
                    await asyncio.wait_for(self._release_lease(), RELEASE_SECONDS)

    async def _acquire_or_renew(self, now: float) -> bool:
        try:
            lease = await self._client.get(LEASES, self._name, self._namespace)
        except StatusError as error:
            if error.code != 404:
                raise
            await self._client.create(LEASES, self._build_lease({}, transitions=0))
            return True
        spec: Object = lease.get("spec") or {}
        holder = spec.get("holderIdentity") or ""
        if (holder, spec.get("renewTime", "")) != self._observed_record:
            # Count from the reply, not from the request: during a slow request the holder may have renewed.
            self._observed_record = (holder, spec.get("renewTime", ""))
            self._observed_at = self.context.clock.monotonic()
        if holder not in ("", self._identity) and now - self._observed_at < spec.get(
            "leaseDurationSeconds", LEASE_SECONDS
        ):
            await self._request_handover(lease, holder)
            return False
        if (lease["metadata"].get("annotations") or {}).pop(HANDOVER_ANNOTATION, "") and self.is_leader:
            self._abstains_until = now + ABSTAIN_SECONDS
        if now < self._abstains_until:
            return False
        transitions = spec.get("leaseTransitions", 0) + (holder != self._identity)
        await self._client.update(
            LEASES, {**self._build_lease(spec, transitions=transitions), "metadata": lease["metadata"]}
        )
        return True

    async def _request_handover(self, lease: Object, holder: str) -> None:
        """Ask for the lease if its holder also holds ``apart_from``."""
        if not self._apart_from or HANDOVER_ANNOTATION in (lease["metadata"].get("annotations") or {}):
            return
        with suppress(StatusError, TransportError):  # The next attempt asks again.
            other = await self._client.get(LEASES, self._apart_from, self._namespace)
            if (other.get("spec") or {}).get("holderIdentity") == holder:
                lease["metadata"].setdefault("annotations", {})[HANDOVER_ANNOTATION] = self._identity
                await self._client.update(LEASES, lease)
                self._expects_handover_until = self.context.clock.monotonic() + ABSTAIN_SECONDS

    async def _release_lease(self) -> None:
        """Give the lease up, so that another candidate can lead at once."""
        try:
            lease = await self._client.get(LEASES, self._name, self._namespace)
            if (lease.get("spec") or {}).get("holderIdentity") == self._identity:
                spec = {**lease["spec"], "leaseDurationSeconds": 1}
                del spec["holderIdentity"]
                await self._client.update(LEASES, {**lease, "spec": spec})
        except StatusError, TransportError:
            return

    def _build_lease(self, spec: Object, *, transitions: int) -> Object:
        now = rfc3339_micro(self.context.clock.time())
        already_holder = spec.get("holderIdentity") == self._identity
        return {
            "apiVersion": LEASES.api_version,
            "kind": LEASES.kind,
            "metadata": {"name": self._name, "namespace": self._namespace},
            "spec": {
                "holderIdentity": self._identity,
                "leaseDurationSeconds": int(LEASE_SECONDS),
                "acquireTime": spec.get("acquireTime", now) if already_holder else now,
                "renewTime": now,
                "leaseTransitions": transitions,
            },
        }
