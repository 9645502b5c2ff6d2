"""Reviews a token."""

from typing import Any

from orchestrator.client.protocol import Verb
from tests.apiserver.harness import ApiServerHarness, body_of, request


async def review_token(api: ApiServerHarness, token: str) -> Any:
    token_review = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": {"token": token}}
    return body_of(await api.ask(request(Verb.CREATE, "tokenreviews", body=token_review, namespace="")))["status"]
