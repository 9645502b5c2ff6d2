"""``serviceaccounts/token``: a token for a service account, which can be bound to a pod, a secret or a node."""

import dataclasses
from collections.abc import Callable

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path, invalid
from orchestrator.apimachinery.meta import rfc3339
from orchestrator.apimachinery.timestamps import is_clock_unset
from orchestrator.apiserver.authentication.tokens import TokenClaims, TokenSigner
from orchestrator.apiserver.call import Call, body_response
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.managed_fields import track_update_ownership
from orchestrator.apiserver.objects import decode_typed_body
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.apiserver.writes.write import Admit, Operation, WriteAction
from orchestrator.client.protocol import Response

DEFAULT_SECONDS = 3600
MIN_SECONDS = 600
MAX_SECONDS = 2**32
PROJECTED_SECONDS = 3607
"""The lifetime that the volume ``kube-api-access`` requests. As in kube-apiserver, such a token lasts a year."""
EXTENDED_SECONDS = 365 * 86400
KINDS = {"Pod": ("", "pods"), "Secret": ("", "secrets"), "Node": ("", "nodes")}


def decode_token_request(call: Call, old: Object | None, kinds: ResourceCatalog) -> Object:
    """The TokenRequest that the body describes."""
    body = decode_typed_body(kinds, call, ("authentication.k8s.io", "v1", "TokenRequest"))
    if (name := (body.get("metadata") or {}).get("name")) and name != call.name:
        error = invalid(Path("metadata", "name"), name, "must match the service account name if specified")
        raise errors.invalid("authentication.k8s.io", "TokenRequest", call.name, [error])
    return body


TOKEN_REQUEST = WriteAction(Operation.CREATE, decode_token_request, prepares=False, encodes=False)


class TokenIssuer:
    """Handles TokenRequests. If ``tokens`` is None, there is no key, and every request is refused."""

    def __init__(
        self,
        admit: Admit,
        storage: StoreClient,
        kinds: ResourceCatalog,
        tokens: TokenSigner | None,
        audiences: tuple[str, ...],
    ) -> None:
        self._admit = admit
        self._storage = storage
        self._kinds = kinds
        self._tokens = tokens
        self._audiences = audiences

    async def issue(self, new_uid: Callable[[], str], call: Call) -> Response:
        if self._tokens is None:
            raise errors.service_unavailable("this server has no key to sign tokens with")
        body = await self._admit(call, TOKEN_REQUEST)
        spec = body.get("spec") or {}
        seconds = spec.get("expirationSeconds") or DEFAULT_SECONDS
        account = (await self._storage.get([call.key])).values[0]
        if account is None:
            raise call.not_found()
        audiences = tuple(spec.get("audiences") or self._audiences)
        account_uid = to_encoded_object(account).decode_metadata()["uid"]
        if (uid := (body.get("metadata") or {}).get("uid")) and uid != account_uid:
            account_text = f"the UID of the service account ({account_uid})"
            reason = f"the UID in the token request ({uid}) does not match {account_text}"
            raise errors.conflict("authentication.k8s.io", "TokenRequest", call.name, reason)
        _validate_spec(spec, seconds)
        claims = TokenClaims(call.namespace, call.name, account_uid, audiences=audiences, id=new_uid())
        reference = spec.get("boundObjectRef")
        if reference:
            claims = await _bind_claims_to_object(self._storage, call, claims, reference)
        expires = call.now + seconds
        if claims.pod and seconds == PROJECTED_SECONDS and set(audiences) <= set(self._audiences):
            # The token ends with its pod in any case, and it must not expire when an unset clock is set.
            lifetime = MAX_SECONDS if is_clock_unset(call.now) else EXTENDED_SECONDS
            token = self._tokens.sign(claims, call.now, call.now + lifetime, warn_after=expires)
        else:
            token = self._tokens.sign(claims, call.now, expires)
        metadata = self._build_owned_metadata(
            call, body.get("metadata") or {}, {"expirationSeconds": seconds} | spec
        ) | {
            "name": call.name,
            "namespace": call.namespace,
            "uid": account_uid,
            "creationTimestamp": rfc3339(call.now),
        }
        request: Object = {
            "kind": "TokenRequest",
            "apiVersion": "authentication.k8s.io/v1",
            "metadata": metadata,
            "spec": {"boundObjectRef": None} | spec | {"audiences": list(audiences), "expirationSeconds": seconds},
            "status": {"token": token, "expirationTimestamp": rfc3339(expires)},
        }
        return body_response(request, 201)

    def _build_owned_metadata(self, call: Call, sent: Object, spec: Object) -> Object:
        """The ``sent`` metadata, with managed fields in which the caller's field manager owns the request."""
        owned: Object = {"metadata": dict(sent), "spec": spec}
        token_resource = dataclasses.replace(
            call.resource, group="authentication.k8s.io", version="v1", kind="TokenRequest"
        )
        track_update_ownership(self._kinds, call.for_resource(token_resource, call.request), None, owned)
        metadata: Object = owned["metadata"]
        return metadata


def _validate_spec(spec: Object, seconds: int) -> None:
    path = Path("spec").child("expirationSeconds")
    field_errors = []
    if seconds < MIN_SECONDS:
        field_errors.append(invalid(path, seconds, "may not specify a duration less than 10 minutes"))
    if seconds > MAX_SECONDS:
        field_errors.append(invalid(path, seconds, "may not specify a duration larger than 2^32 seconds"))
    if spec.get("attestations") and not (spec.get("boundObjectRef") or {}).get("kind", "").endswith(
        "WebhookConfiguration"
    ):
        text = "attestations may only be specified with a webhook bound object reference"
        field_errors.append(invalid("spec.attestations", spec["attestations"], text))
    if field_errors:
        raise errors.invalid("authentication.k8s.io", "TokenRequest", "", field_errors)


async def _bind_claims_to_object(
    storage: StoreClient, call: Call, claims: TokenClaims, reference: Object
) -> TokenClaims:
    """Bind the token's claims to the referenced object. Raises NotFound, BadRequest, or Conflict if its uid differs."""
    kind, name, uid = reference.get("kind", ""), reference.get("name", ""), reference.get("uid", "")
    version = reference.get("apiVersion", "")
    if kind not in KINDS or version.rpartition("/")[0]:
        version = version if "/" in version else f"/{version}"
        raise errors.bad_request(f"cannot bind token to object of type {version}, Kind={kind}")
    group, plural = KINDS[kind]
    namespace = "" if kind == "Node" else call.namespace
    value = (await storage.get([object_key(group, plural, namespace, name)])).values[0]
    if value is None:
        raise errors.not_found(group, plural, name)
    bound_object = to_encoded_object(value)
    stored_uid = bound_object.decode_metadata()["uid"]
    if uid and uid != stored_uid:
        reason = (
            f"the UID in the bound object reference ({uid}) does not match the UID in record. "
            "The object might have been deleted and then recreated"
        )
        raise errors.conflict(group, plural, name, reason)
    changes = {kind.lower(): name, f"{kind.lower()}_uid": stored_uid}
    if kind == "Pod":
        spec = bound_object.decode_rest()["spec"]
        if spec.get("serviceAccountName") != call.name:
            reason = (
                f'cannot bind token for serviceaccount "{call.name}" to pod running with different serviceaccount name.'
            )
            raise errors.bad_request(reason)
        if node := spec.get("nodeName"):
            node_value = (await storage.get([object_key("", "nodes", "", node)])).values[0]
            node_uid = "" if node_value is None else to_encoded_object(node_value).decode_metadata()["uid"]
            changes |= {"node": node, "node_uid": node_uid}
    return TokenClaims(**({field: getattr(claims, field) for field in TokenClaims.__slots__} | changes))
