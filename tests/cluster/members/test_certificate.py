"""The renewal of the certificate of a member that runs only the store."""

from functools import partial

from actors import System, child
from orchestrator.cluster.members.certificate import (
    CheckMemberCertificate,
    MemberCertificateRenewer,
    list_renewal_problems,
)


async def test_a_failing_renewal_is_reported_until_it_succeeds(tmp_path):
    folder = tmp_path / "pki"
    folder.touch()
    async with System() as system:
        renewer = await system.spawn(child(partial(MemberCertificateRenewer, tmp_path, folder, 1)), name="renewer")
        await renewer.tell(CheckMemberCertificate())
        await system.idle()
        [problem] = list_renewal_problems(system)
        assert problem.startswith("degraded: the certificate of this member cannot be renewed")
        folder.unlink()
        await renewer.tell(CheckMemberCertificate())
        await system.idle()
        assert list_renewal_problems(system) == []
