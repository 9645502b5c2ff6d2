"""Renews the certificate of a member that runs only the store (``podium store serve``)."""

from pathlib import Path

from actors import Actor, System, Tell
from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.keys import ensure_member_certificate
from orchestrator.health import BackgroundWork, list_lasting_failures
from orchestrator.pki.errors import PkiError

CHECK_SECONDS = 60.0
MEMBER_CERTIFICATE = BackgroundWork(
    "member-certificate",
    "the certificate of this member cannot be renewed",
    "check the files of the authority, and that the directory pki is writable",
    min_failures=1,
    min_seconds=0,
)


class CheckMemberCertificate(Tell, wire_name="orchestrator.cluster.members.certificate.Check"):
    """Renew the certificate if necessary."""


class MemberCertificateRenewer(Actor):
    """Keeps the certificate of ``member`` in ``folder`` current. ``authority`` is the directory of its issuer."""

    def __init__(self, authority: Path, folder: Path, member: int) -> None:
        self._authority = authority
        self._folder = folder
        self._member = member

    async def start(self) -> None:
        self.context.send_every(CHECK_SECONDS, CheckMemberCertificate())

    async def receive(self, message: CheckMemberCertificate) -> None:
        now = self.context.clock.time()
        try:
            ensure_member_certificate(self._authority, self._folder, self._member, now)
        except (PkiError, OSError) as error:
            MEMBER_CERTIFICATE.report_failure(error)
        else:
            MEMBER_CERTIFICATE.report_success()


def list_renewal_problems(system: System) -> list[str]:
    """The lines that ``podium store status`` prints while the renewal fails."""
    failures = (failure for failure in list_lasting_failures(system) if failure.name == MEMBER_CERTIFICATE.name)
    return [Degradation.from_failure(failure).format_line() for failure in failures]
