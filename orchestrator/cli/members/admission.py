"""Asks a cluster to admit a new member, and prepares the data directory of that member."""

import shutil
import time
from collections.abc import Sequence
from pathlib import Path

import msgspec

from orchestrator.cli.errors import CommandError
from orchestrator.cli.members.rejoining import discard_server_state
from orchestrator.cli.remote.connection import ApiConnection, ApiError
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.client.nodes.joining import MEMBERS_PATH, Admission, AdmissionRequest
from orchestrator.cluster.incarnation.record import IncarnationRecord, write_incarnation_record
from orchestrator.cluster.members.state_file import MemberState, write_member_state
from orchestrator.cluster.membership import NODE_NAMES_FILE
from orchestrator.daemon.joining import membership_file
from orchestrator.private_files import create_private_directory, write_private_file

RETRY_SECONDS = 90.0
"""How long to repeat the request while the cluster elects a leader, or restarts as the first member of a group."""
POLL_SECONDS = 0.5
REQUEST_SECONDS = 60.0


class EtcdProofRequired(CommandError):
    """The server admits a machine only after that machine has written to the etcd at ``store``."""

    def __init__(self, message: str, store: str) -> None:
        super().__init__(message)
        self.store = store


def request_admission(command: str, access: ClusterAccess, request: AdmissionRequest) -> Admission:
    """Have the cluster add a learner. Raises ``CommandError``, with the name of the ``command``."""
    deadline = time.monotonic() + RETRY_SECONDS
    while True:
        connection = ApiConnection(access, REQUEST_SECONDS)
        try:
            _, response = connection.request("POST", MEMBERS_PATH, body=msgspec.to_builtins(request))
            return msgspec.convert(response, Admission, str_keys=True)
        except (ApiError, CommandError) as error:
            is_transient = not isinstance(error, ApiError) or error.code in (429, 503)
            if not is_transient or time.monotonic() > deadline:
                message = f"{command}: {_explain_failure(access.server, error)}"
                if isinstance(error, ApiError) and error.code == 428:
                    raise EtcdProofRequired(message, error.status["details"]["name"]) from error
                raise CommandError(message) from error
        finally:
            connection.close()
        access = access.rotate_servers()
        time.sleep(POLL_SECONDS)


def _explain_failure(server: str, error: Exception) -> str:
    if not isinstance(error, ApiError):
        return str(error)
    create_token = "`podium token create --control-plane` there makes"
    explanations = {
        401: f"{server} does not know this token, or it has ended: {create_token} another",
        403: f"this token does not admit members: {create_token} one that does",
        404: f"{server} runs a release that admits no members: update it first",
    }
    return explanations.get(error.code) or f"{server} admits no member: {error.status.get('message')}"


def build_member_state(admission: Admission) -> MemberState:
    return MemberState(member=admission.member, members=admission.members, joins=True, settings=admission.settings)


def prepare_member_directory(
    data_dir: Path, admission: Admission, state: MemberState, node_names: Sequence[str] = ()
) -> None:
    """Store the keys and the state of a new member, and its ``node_names`` if it has several. Raises ``OSError``.

    The state is written last, so a directory with the state is complete. The log of a former member is set aside, and
    its volumes stay.
    """
    discard_server_state(data_dir)
    membership_file.delete_membership(data_dir)
    create_private_directory(data_dir)
    (data_dir / "pki").mkdir(mode=0o700)
    for name, text in admission.key_files.items():
        write_private_file(data_dir / "pki" / Path(name).name, text.encode())
    if admission.incarnation is not None:
        record = IncarnationRecord(cluster_id=admission.cluster_id, incarnation=admission.incarnation)
        write_incarnation_record(data_dir, record)
    if len(node_names) > 1:
        write_private_file(data_dir / NODE_NAMES_FILE, "".join(f"{name}\n" for name in node_names).encode())
    write_member_state(data_dir, state)
    shutil.rmtree(data_dir / membership_file.FOLDER, ignore_errors=True)
