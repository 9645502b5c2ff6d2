"""Admission webhooks written with kopf: ConfigMaps get an owner, and those of more than ten keys are refused.

Outside of tests kopf needs a server that the cluster reaches: ``settings.admission.server``.
"""

from typing import Any

import kopf

MAX_KEYS = 10
OWNER = "example.com/owner"
WATCHED = {"example.com/limited": "yes"}
"""The labels of the ConfigMaps that the webhooks are called for."""


@kopf.on.mutate("configmaps", operations=["CREATE"], labels=WATCHED)
def own(patch: kopf.Patch, userinfo: Any, **_: Any) -> None:
    patch.metadata.annotations[OWNER] = userinfo["username"]


@kopf.on.validate("configmaps", labels=WATCHED)
def limit(body: kopf.Body, warnings: list[str], **_: Any) -> None:
    keys = len(body.get("data") or {})
    if keys > MAX_KEYS:
        raise kopf.AdmissionError(f"expected at most {MAX_KEYS} keys, found {keys}", code=422)
    if keys == MAX_KEYS:
        warnings.append("the next key will be one too many")
