"""Token Secrets: fills Secrets of the type ``kubernetes.io/service-account-token`` with a token of their account.

Users make such Secrets for tokens that last, for dashboards, CI systems and other programs outside of the cluster. A
token is bound to its Secret and becomes invalid with it. A Secret whose ServiceAccount is gone is deleted.
"""

from __future__ import annotations

import base64
from collections.abc import Iterable
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import SECRETS, SERVICEACCOUNTS
from orchestrator.client.protocol import Request, Want
from orchestrator.client.requests import delete, patch
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, retry

TYPE = "kubernetes.io/service-account-token"
ACCOUNT = "kubernetes.io/service-account.name"
ACCOUNT_UID = "kubernetes.io/service-account.uid"
BY_ACCOUNT = "tokens-of-account"
LIFETIME_SECONDS = 2**32
"""The longest lifetime that a TokenRequest may ask for, 136 years."""
NO_KEY = "ServiceUnavailable"
"""The ``reason`` in the API server's error when it has no key to sign tokens with, as in an embedded cluster that is
not served."""


def is_token(secret: View) -> bool:
    return secret.rest.get("type") == TYPE


def account_key(secret: View) -> Iterable[str]:
    """Index: the ServiceAccount of each token Secret."""
    return (f"{secret.namespace}/{secret.annotations.get(ACCOUNT, '')}",) if is_token(secret) else ()


def missing(secret: View, namespace: str, certificate: str) -> dict[str, str]:
    """Pure: the data that the Secret lacks besides its token, in base64."""
    data = secret.rest.get("data") or {}
    wanted = {"ca.crt": _base64(certificate), "namespace": _base64(namespace)}
    return {name: value for name, value in wanted.items() if value and data.get(name) != value}


def _base64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class TokenSecrets(Controller, kind=SECRETS):
    """Fills token Secrets. ``certificate`` is the cluster's CA certificate (PEM)."""

    def __init__(self, *args: Any, certificate: str = "", **options: Any) -> None:
        super().__init__(*args, **options)
        self._certificate = certificate

    def watches(self) -> list[Watched]:
        return [
            Watched(SECRETS, self._secret_keys, {BY_ACCOUNT: account_key}),
            Watched(SERVICEACCOUNTS, self._account_keys),
        ]

    def _secret_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        return (new.key,) if new is not None and is_token(new) else ()

    def _account_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        """The Secrets of an account that is created or deleted."""
        view = new or old
        if view is None or (old is not None and new is not None):
            return ()
        return [secret.key for secret in self.cache(SECRETS).by_index(BY_ACCOUNT, view.key)]

    async def reconcile(self, key: str) -> Outcome:
        secret = self.cache(SECRETS).get_key(key)
        if secret is None or secret.deleting or not is_token(secret):
            return DONE
        name = secret.annotations.get(ACCOUNT, "")
        uid = await self._account_uid(secret.namespace, name)
        if uid is None or secret.annotations.get(ACCOUNT_UID, uid) != uid:
            return await self._write(key, delete(SECRETS, secret.name, secret.namespace, uid=secret.uid))
        data = missing(secret, secret.namespace, self._certificate)
        if not (secret.rest.get("data") or {}).get("token"):
            try:
                data["token"] = _base64(await self._token(secret, name))
            except StatusError as refused:
                if refused.reason == NO_KEY:
                    return DONE
                return retry(str(refused))
        if not data and ACCOUNT_UID in secret.annotations:
            return DONE
        metadata = {"resourceVersion": str(secret.revision), "annotations": {ACCOUNT_UID: uid}}
        change: Object = {"metadata": metadata, "data": data}
        return await self._write(key, patch(SECRETS, secret.name, secret.namespace, change, want=Want.REVISION))

    async def _account_uid(self, namespace: str, name: str) -> str | None:
        """The uid of the ServiceAccount; None if it does not exist.

        A new account may not be cached yet, so a cache miss is checked with the API server.
        """
        account = self.cache(SERVICEACCOUNTS).get(namespace, name)
        if account is not None:
            return account.uid
        try:
            found = await self.client.get(SERVICEACCOUNTS, name, namespace)
        except StatusError as refused:
            if refused.code != 404:
                raise
            return None
        uid: str = found["metadata"]["uid"]
        return uid

    async def _token(self, secret: View, account: str) -> str:
        bound = {"apiVersion": "v1", "kind": "Secret", "name": secret.name, "uid": secret.uid}
        request = {"spec": {"expirationSeconds": LIFETIME_SECONDS, "boundObjectRef": bound}}
        answer = await self.client.create_sub(SERVICEACCOUNTS, account, secret.namespace, "token", request)
        token: str = answer["status"]["token"]
        return token

    async def _write(self, key: str, request: Request) -> Outcome:
        refused = refusals(await self.write(key, SECRETS, [request]))
        return retry(refused[0][2]) if refused and refused[0][1] != "NotFound" else DONE
