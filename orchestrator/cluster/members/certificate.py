"""Renews the certificate of a member that runs only the store (``podium store serve``)."""

from __future__ import annotations

from pathlib import Path

from actors import Actor, Tell
from orchestrator.cluster.keys import ensure_member_certificate
from orchestrator.pki.errors import PkiError

CHECK_SECONDS = 60.0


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
            self.context.log.warning("the certificate of this member cannot be renewed", reason=str(error))
