"""An operator written with kopf: every Token has a Secret that is renewed before it expires.

A timer renews the Secret, a finalizer revokes it, and an admission webhook refuses lifetimes that are too long.

Outside of tests: ``kopf run --all-namespaces examples/operators/tokens.py``, with ``settings.admission.server``.
"""

import logging
from datetime import UTC, datetime, timedelta
from typing import Any

import kopf
from lightkube import ApiError, AsyncClient
from lightkube.models.meta_v1 import ObjectMeta
from lightkube.resources.core_v1 import ConfigMap, Secret

TOKENS = "tokens.example.com"
REVOKED = "revoked"
"""The ConfigMap in each namespace that lists the revoked Tokens."""
MAX_HOURS = 48
LOOK_SECONDS = 3600.0
"""Interval at which each Token's age is checked."""
MARGIN = timedelta(hours=2)
"""A Token is renewed this long before it expires, so that a failed request may be tried again."""


@kopf.on.startup()
def configure(settings: kopf.OperatorSettings, memo: kopf.Memo, **_: Any) -> None:
    settings.persistence.finalizer = "example.com/token"
    settings.posting.level = logging.WARNING
    memo.client = AsyncClient(field_manager="tokens")


@kopf.on.cleanup()
async def close(memo: kopf.Memo, **_: Any) -> None:
    await memo.client.close()


@kopf.on.validate(TOKENS, operations=["CREATE", "UPDATE"])
def limit(spec: kopf.Spec, **_: Any) -> None:
    if spec["hours"] > MAX_HOURS:
        raise kopf.AdmissionError(f"expected at most {MAX_HOURS} hours, found {spec['hours']}", code=422)


@kopf.timer(TOKENS, interval=LOOK_SECONDS, sharp=True)
async def renew(
    spec: kopf.Spec, status: kopf.Status, patch: kopf.Patch, name: str, namespace: str, memo: kopf.Memo, **_: Any
) -> None:
    now = datetime.now(UTC)
    if "expires" in status and datetime.fromisoformat(status["expires"]) > now + MARGIN:
        return
    number = status.get("renewals", 0) + 1
    secret = Secret(metadata=ObjectMeta(name=name), stringData={"token": f"{name}-{number}"})
    await memo.client.apply(secret, namespace=namespace, force=True)
    patch.status["renewals"] = number
    patch.status["expires"] = (now + timedelta(hours=spec["hours"])).isoformat()


@kopf.on.delete(TOKENS)
async def revoke(status: kopf.Status, name: str, namespace: str, memo: kopf.Memo, **_: Any) -> None:
    """Record how often the Token was renewed, then delete its Secret."""
    listed = ConfigMap(metadata=ObjectMeta(name=REVOKED), data={name: str(status.get("renewals", 0))})
    await memo.client.apply(listed, namespace=namespace, force=True, field_manager=f"tokens-{name}")
    try:
        await memo.client.delete(Secret, name, namespace=namespace)
    except ApiError as refusal:
        if refusal.status.code != 404:
            raise
