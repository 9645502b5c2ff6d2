"""Token Secrets: fills Secrets of the type ``kubernetes.io/service-account-token`` with a token of their account.

Users make such Secrets for tokens that last, for dashboards, CI systems and other programs outside of the cluster. A
token is bound to its Secret and becomes invalid with it. A Secret whose ServiceAccount is gone is deleted.
"""

import base64
import json
from collections.abc import Iterable
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import SECRETS, SERVICEACCOUNTS
from orchestrator.client.protocol import ResponseDetail
from orchestrator.client.requests import delete, patch
from orchestrator.client.view import View
from orchestrator.controllers.accounts.key_publisher import KeyPublisher
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, retry

SECRET_TYPE = "kubernetes.io/service-account-token"
ACCOUNT_NAME_ANNOTATION = "kubernetes.io/service-account.name"
ACCOUNT_UID_ANNOTATION = "kubernetes.io/service-account.uid"
BY_ACCOUNT = "tokens-of-account"
LIFETIME_SECONDS = 2**32
"""The longest lifetime that a TokenRequest may ask for, 136 years."""
NO_KEY = "ServiceUnavailable"
"""The ``reason`` in the API server's error when it has no key to sign tokens with, as in an embedded cluster that is
not served."""


def is_token_secret(secret: View) -> bool:
    return secret.rest.get("type") == SECRET_TYPE


def index_by_account(secret: View) -> Iterable[str]:
    """Index: the ServiceAccount of each token Secret."""
    return (
        (f"{secret.namespace}/{secret.annotations.get(ACCOUNT_NAME_ANNOTATION, '')}",)
        if is_token_secret(secret)
        else ()
    )


def find_missing_data(secret: View, namespace: str, certificate: str) -> dict[str, str]:
    """Pure: the data that the Secret lacks besides its token, in base64."""
    data = secret.rest.get("data") or {}
    required = {"ca.crt": _encode_base64(certificate), "namespace": data.get("namespace") or _encode_base64(namespace)}
    return {name: value for name, value in required.items() if value and data.get(name) != value}


def needs_token(encoded_token: str, key_id: str) -> bool:
    """Pure: whether a Secret's token (in base64) is missing, or was not signed by the rotated key ``key_id``."""
    if not encoded_token or not key_id:
        return not encoded_token
    try:
        header = json.loads(base64.urlsafe_b64decode(base64.b64decode(encoded_token).partition(b".")[0] + b"=="))
        return bool(header["kid"] != key_id)
    except ValueError, LookupError, TypeError:
        return False  # The user has stored something else.


def _encode_base64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class TokenSecretController(KeyPublisher, kind=SECRETS):
    """Fills token Secrets. ``certificate`` is the cluster's CA certificate (PEM)."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._deleted_secrets: dict[str, str] = {}
        """By key of a deleted token Secret, the name of the ServiceAccount that may still list it."""

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(SECRETS, self._keys_for_secret, {BY_ACCOUNT: index_by_account}),
            WatchedKind(SERVICEACCOUNTS, self._keys_for_account),
        ]

    def _keys_for_secret(self, old: View | None, new: View | None) -> Iterable[str]:
        if old is not None and new is None and is_token_secret(old):
            self._deleted_secrets[old.key] = old.annotations.get(ACCOUNT_NAME_ANNOTATION, "")
        view = new or old
        return (view.key,) if view is not None and is_token_secret(view) else ()

    def _keys_for_account(self, old: View | None, new: View | None) -> Iterable[str]:
        """The Secrets of an account that is created or deleted."""
        view = new or old
        if view is None or (old is not None and new is not None):
            return ()
        return [secret.key for secret in self.cache(SECRETS).by_index(BY_ACCOUNT, view.key)]

    async def reconcile(self, key: str) -> Outcome:
        secret = self.cache(SECRETS).get_key(key)
        if secret is None:
            return await self._remove_reference(key)
        self._deleted_secrets.pop(key, None)
        if secret.deleting or not is_token_secret(secret):
            return DONE
        name = secret.annotations.get(ACCOUNT_NAME_ANNOTATION, "")
        uid = await self._fetch_account_uid(secret.namespace, name)
        if uid is None or secret.annotations.get(ACCOUNT_UID_ANNOTATION, uid) != uid:
            return await self._write_or_retry(
                key, SECRETS, delete(SECRETS, secret.name, secret.namespace, uid=secret.uid)
            )
        data = find_missing_data(secret, secret.namespace, self.signing_keys.certificate)
        if needs_token((secret.rest.get("data") or {}).get("token") or "", self.signing_keys.token_key_id):
            try:
                data["token"] = _encode_base64(await self._request_token(secret, name))
            except StatusError as error:
                if error.reason == NO_KEY:
                    return DONE
                return retry(str(error))
            if needs_token(data["token"], self.signing_keys.token_key_id):
                return retry("the API server does not sign with the rotated key yet")
        if not data and ACCOUNT_UID_ANNOTATION in secret.annotations:
            return DONE
        metadata = {"resourceVersion": str(secret.revision), "annotations": {ACCOUNT_UID_ANNOTATION: uid}}
        change: Object = {"metadata": metadata, "data": data}
        return await self._write_or_retry(
            key, SECRETS, patch(SECRETS, secret.name, secret.namespace, change, want=ResponseDetail.REVISION)
        )

    async def _remove_reference(self, key: str) -> Outcome:
        """Remove a deleted token Secret from the ``secrets`` of its ServiceAccount."""
        namespace, _, name = key.partition("/")
        account = self.cache(SERVICEACCOUNTS).get(namespace, self._deleted_secrets.get(key, ""))
        references = (account.rest.get("secrets") or []) if account is not None else []
        remaining = [reference for reference in references if reference.get("name") != name]
        if account is not None and remaining != references:
            change = {"metadata": {"resourceVersion": str(account.revision)}, "secrets": remaining or None}
            request = patch(SERVICEACCOUNTS, account.name, namespace, change, want=ResponseDetail.REVISION)
            failures = list_failed_writes(await self.write(key, SERVICEACCOUNTS, [request]))
            if failures and failures[0][1] != "NotFound":
                return retry(failures[0][2])
        self._deleted_secrets.pop(key, None)
        return DONE

    async def _fetch_account_uid(self, namespace: str, name: str) -> str | None:
        """The uid of the ServiceAccount; None if it does not exist.

        A new account may not be cached yet, so a cache miss is checked with the API server.
        """
        account = self.cache(SERVICEACCOUNTS).get(namespace, name)
        if account is not None:
            return account.uid
        try:
            live_account = await self.client.get(SERVICEACCOUNTS, name, namespace)
        except StatusError as error:
            if error.code != 404:
                raise
            return None
        uid: str = live_account["metadata"]["uid"]
        return uid

    async def _request_token(self, secret: View, account: str) -> str:
        bound = {"apiVersion": "v1", "kind": "Secret", "name": secret.name, "uid": secret.uid}
        request = {"spec": {"expirationSeconds": LIFETIME_SECONDS, "boundObjectRef": bound}}
        response = await self.client.create_sub(SERVICEACCOUNTS, account, secret.namespace, "token", request)
        token: str = response["status"]["token"]
        return token
