"""Lets a joined node request a new certificate with a certificate that has expired, or is not valid yet.

Such a certificate authenticates the node for CertificateSigningRequests only, and only until the node has a newer
certificate. The authorizer refuses a node that was removed, as it does for a valid certificate.
"""

import re

from actors import Clock
from orchestrator.apiserver.authentication.authenticator import AUTHENTICATED, Unauthenticated
from orchestrator.apiserver.authorization.nodes.relations import REMOVALS
from orchestrator.apiserver.config import ServerKeys
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.client.nodes.joining import CERTIFICATE_START_ANNOTATION, parse_removal_time
from orchestrator.client.protocol import Identity
from orchestrator.pki.inspection import read_subject, read_validity
from orchestrator.pki.recovery import verify_recovery_token
from orchestrator.pki.signing import NODE, NODES

SIGNING_REQUEST_PATH = re.compile(r"/apis/certificates\.k8s\.io/v1/certificatesigningrequests(/[a-z0-9][-a-z0-9.]*)?")


class NodeRecoveryAuthenticator:
    def __init__(self, keys: ServerKeys, storage: StoreClient, clock: Clock) -> None:
        self._keys = keys
        self._storage = storage
        self._clock = clock

    async def authenticate(self, token: str, path: str) -> Identity:
        """The node that has sent a recovery token with a request for ``path``. Raises ``Unauthenticated``."""
        if not SIGNING_REQUEST_PATH.fullmatch(path):
            raise Unauthenticated("a node's recovery token is valid only for CertificateSigningRequests")
        try:
            certificate = verify_recovery_token(token, self._keys.client_authorities)
        except ValueError as error:
            raise Unauthenticated(f"recovery token: {error}") from error
        (user, groups), (not_before, _) = read_subject(certificate), read_validity(certificate)
        if groups != (NODES,) or not user.startswith(NODE):
            raise Unauthenticated(f"recovery token: {user} is not a node")
        await self._check_node(user, not_before)
        return Identity(user, (NODES, AUTHENTICATED), since=not_before)

    async def _check_node(self, user: str, not_before: float) -> None:
        name = user.removeprefix(NODE)
        node, record = (await self._storage.get([object_key("", "nodes", "", name), REMOVALS])).values
        entry = None if record is None else (to_encoded_object(record).decode().get("data") or {}).get(name)
        if entry is None:
            raise Unauthenticated(f"recovery token: the node {name} has never joined from another machine")
        if self._clock.time() < parse_removal_time(entry):
            # A certificate that is issued now would count as removed.
            raise Unauthenticated(f"recovery token: the server's clock is before the last removal of the node {name}")
        annotations = {} if node is None else to_encoded_object(node).decode_metadata().get("annotations") or {}
        latest = annotations.get(CERTIFICATE_START_ANNOTATION, "")
        if latest.isdecimal() and not_before < int(latest):
            raise Unauthenticated(f"recovery token: the node {name} has a newer certificate")
