"""Gives an operator under test the identity of its ServiceAccount, and so only the rights of its deployment."""

import json
from typing import NamedTuple

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.kinds import SERVICEACCOUNTS
from orchestrator.client.protocol import Identity
from orchestrator.cluster.identities import build_component_identity
from orchestrator.embedding.errors import NoSuchServiceAccount

TOKEN_SECONDS = 3650 * 86400
"""Virtual time can skip years. A server may shorten the period."""


class ServiceAccount(NamedTuple):
    namespace: str
    name: str

    @classmethod
    def parse(cls, text: str, namespace: str = "default") -> ServiceAccount:
        """Parse ``NAMESPACE/NAME``, or the ``NAME`` of an account in ``namespace``."""
        own_namespace, _, name = text.rpartition("/")
        return cls(own_namespace or namespace, name)

    @property
    def user(self) -> str:
        return f"system:serviceaccount:{self.namespace}:{self.name}"


async def fetch_identity(client: Client, account: ServiceAccount) -> Identity:
    """The identity for requests within the cluster's process. Raises ``NoSuchServiceAccount``."""
    try:
        await client.get(SERVICEACCOUNTS, account.name, account.namespace)
    except StatusError as error:
        if error.code in (400, 404):
            raise NoSuchServiceAccount(account.namespace, account.name) from None
        raise
    return build_component_identity(account.user)


async def build_account_kubeconfig(client: Client, kubeconfig: str, account: ServiceAccount) -> str:
    """Return the JSON text ``kubeconfig`` with a token of ``account`` in place of its users' credentials.

    ``client`` must be allowed to request the token. Raises ``NoSuchServiceAccount``.
    """
    await fetch_identity(client, account)
    request = {
        "apiVersion": "authentication.k8s.io/v1",
        "kind": "TokenRequest",
        "spec": {"expirationSeconds": TOKEN_SECONDS},
    }
    response = await client.create_sub(SERVICEACCOUNTS, account.name, account.namespace, "token", request)
    document = json.loads(kubeconfig)
    for entry in document["users"]:  # The name of a ServiceAccount's user is often too long for a certificate.
        entry["user"] = {"token": response["status"]["token"]}
    return json.dumps(document, indent=2) + "\n"
