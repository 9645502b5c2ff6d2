"""The cases of authentication, authorization, admission and conversion webhooks.

A case is a name and a function that takes the ``Session`` and returns the outcome.
"""

import base64
import itertools
import json
import time
from functools import partial
from urllib.parse import urlencode

import yaml

from tests.oracle.answers.services import Reply
from tests.oracle.answers.variants import encode, iter_variants
from tests.oracle.record import TOKEN

AUDIENCE = "https://kubernetes.default.svc.cluster.local"
VERSIONS = ("v1", "v1beta1")
MAPS = "/api/v1/namespaces/default/configmaps"
WIDGETS = "/apis/{version}.example.com/{served}/namespaces/default/widgets"
METADATA = {"name": "n", "generation": 1, "creationTimestamp": "2020-01-01T00:00:00Z", "labels": {"a": "b"}}
CONDITIONS = (
    "request.user == 'conditions'",
    "request.resourceAttributes.subresource == '' && request.resourceAttributes.group == ''",
    "request.uid == '' && size(request.extra) == 0 && request.resourceAttributes.name == ''",
    "request.resourceAttributes.namespace != 'kube-system'",
    "!has(request.resourceAttributes.labelSelector) "
    "|| request.resourceAttributes.labelSelector.requirements.all(term, size(term.values) < 2)",
)


def write_settings(directory, services):
    """The flags for the webhooks. Each authorization webhook decides about one user, and RBAC follows."""
    users = [f"{name},{name},{'' if name == 'conditions' else 7},team" for name in (*VERSIONS, "conditions")]
    (directory / "users.csv").write_text("\n".join([f"{TOKEN},admin,1,system:masters", *users]))
    conditions = {version: (version, [f"request.user == '{version}'"]) for version in VERSIONS}
    conditions["conditions"] = "v1", CONDITIONS
    authorizers = []
    for name, (version, expressions) in conditions.items():
        kubeconfig = _write_kubeconfig(directory, services, f"authorize-{name}")
        webhook = {
            "timeout": "30s",
            "subjectAccessReviewVersion": version,
            "matchConditionSubjectAccessReviewVersion": "v1",
            "failurePolicy": "NoOpinion",
            "cacheAuthorizedRequests": False,
            "cacheUnauthorizedRequests": False,
            "connectionInfo": {"type": "KubeConfigFile", "kubeConfigFile": kubeconfig},
            "matchConditions": [{"expression": expression} for expression in expressions],
        }
        authorizers.append({"type": "Webhook", "name": name, "webhook": webhook})
    configuration = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthorizationConfiguration"}
    configuration["authorizers"] = [*authorizers, {"type": "RBAC", "name": "rbac"}]
    (directory / "authorization.json").write_text(json.dumps(configuration))
    return {
        "token-auth-file": str(directory / "users.csv"),
        "authorization-config": str(directory / "authorization.json"),
        "authentication-token-webhook-config-file": _write_kubeconfig(directory, services, "authenticate"),
        "authentication-token-webhook-version": "v1",
    }


def _write_kubeconfig(directory, services, name):
    cluster = {"server": f"{services.url}/{name}", "certificate-authority-data": _encode_base64(services.authority)}
    contexts = [{"name": "c", "context": {"cluster": "c"}}]
    document = {"clusters": [{"name": "c", "cluster": cluster}], "contexts": contexts, "current-context": "c"}
    (directory / f"{name}.json").write_text(json.dumps(document))
    return str(directory / f"{name}.json")


def _encode_base64(data):
    return base64.b64encode(data.encode(errors="surrogateescape") if isinstance(data, str) else data).decode()


def populate(session):
    """Create the role of the users, the admission webhooks, and a custom object for each conversion webhook."""
    rbac = "/apis/rbac.authorization.k8s.io/v1"
    rules = [{"apiGroups": [""], "resources": ["limitranges"], "verbs": ["list"]}]
    session.create(f"{rbac}/clusterroles", {"metadata": {"name": "team"}, "rules": rules})
    binding = {"roleRef": {"kind": "ClusterRole", "name": "team"}, "subjects": [{"kind": "Group", "name": "team"}]}
    session.create(f"{rbac}/clusterrolebindings", {"metadata": {"name": "team"}, **binding})
    for version in VERSIONS:
        _install_definition(session, _build_definition(session, version))
        _wait_for_code(201, partial(_create_widget, session, version))
    for phase, version in itertools.product(("mutating", "validating"), VERSIONS):
        webhook = {
            "name": "w.example.com",
            "clientConfig": _build_client_config(session, "admit"),
            "admissionReviewVersions": [version],
            "sideEffects": "None",
            "objectSelector": {"matchLabels": {"webhook": f"{phase}-{version}"}},
            "rules": [
                {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}
            ],
        }
        path = f"/apis/admissionregistration.k8s.io/v1/{phase}webhookconfigurations"
        session.create(path, {"metadata": {"name": version}, "webhooks": [webhook]})
        _wait_for_code(500, partial(_create_config_map, session, f"{phase}-{version}"))


def _install_definition(session, definition):
    """Podium's server has no controller that establishes the definition."""
    path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
    created = session.create(path, definition)
    conditions = [{"type": kind, "status": "True"} for kind in ("NamesAccepted", "Established")]
    created["status"] |= {"conditions": conditions, "acceptedNames": created["spec"]["names"]}
    session.send("PUT", f"{path}/{created['metadata']['name']}/status", created)


def _wait_for_code(code, send):
    deadline = time.monotonic() + 60
    while (response := send())[0] != code:
        assert time.monotonic() < deadline, response
        time.sleep(0.05)


def _build_client_config(session, path):
    return {"url": f"{session.services.url}/{path}", "caBundle": _encode_base64(session.services.authority)}


def _build_definition(session, version):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    webhook = {"clientConfig": _build_client_config(session, "convert"), "conversionReviewVersions": [version]}
    spec = {
        "group": f"{version}.example.com",
        "scope": "Namespaced",
        "names": {"kind": "Widget", "plural": "widgets"},
        "versions": [
            {"name": name, "served": True, "storage": name == "v1", "schema": schema} for name in ("v1", "v2")
        ],
        "conversion": {"strategy": "Webhook", "webhook": webhook},
    }
    return {"metadata": {"name": f"widgets.{version}.example.com"}, "spec": spec}


def _iter_replies(document, special=None, only=""):
    """The variants of a review, and unless ``only`` is given, other ways to send it."""
    group, text = document["apiVersion"].partition("/")[0], encode(document)
    versions = [f"{group}/v1", f"{group}/v1beta1", f"{group}/", "v1", "/", "a/b/c"]
    special = {".apiVersion": versions, ".kind": ["Status", "Pod"], **(special or {})}
    yield from ((name, Reply(variant)) for name, variant in iter_variants(document, special, only))
    if not only:
        texts = {
            "as YAML": yaml.safe_dump(document),
            "after a byte order mark": f"\ufeff{text}",
            "between spaces": f" \n\t{text}\r\n",
            "twice": text + text,
            "cut off": text[:-1],
            "with a last comma": text[:-1] + ",}",
            "empty": "",
            "only spaces": " \n",
            "as HTML": "<html>a: b: c</html>",
        }
        yield from ((name, Reply(variant)) for name, variant in texts.items())
        yield from ((f"with {code}", Reply(text, code)) for code in (201, 206, 207, 299, 400, 403, 404, 503))
        yield from ((f"as {name!r}", Reply(text, content_type=name)) for name in ("", "text/plain", "application/yaml"))
        yield "after a redirect", Reply(text, is_moved=True)


def iter_cases():
    yield from _iter_authentication_cases()
    for version in VERSIONS:
        yield from _iter_authorization_cases(version)
        yield from _iter_admission_cases(version)
        yield from _iter_conversion_cases(version)
    yield from _iter_selector_cases()


# Authentication


def _iter_authentication_cases():
    user = {"username": "ann", "uid": "1", "groups": ["dev", "ops"], "extra": {"scope": ["a", "b"]}}
    status = {"authenticated": True, "user": user, "audiences": [AUDIENCE], "error": "e"}
    spec = {"token": "t", "audiences": ["a"]}
    review = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "metadata": METADATA, "spec": spec}
    special = {
        ".status.audiences": [["vault"], ["vault", AUDIENCE], [AUDIENCE.upper()]],
        ".status.user.username": ["system:anonymous", "system:serviceaccount:default:default"],
        ".status.user.groups": [["system:authenticated", "a"], ["system:unauthenticated"], ["a", "a"]],
    }
    for name, reply in _iter_replies(review | {"status": status}, special):
        yield f"authentication: {name}", partial(_authenticate, reply)
    lists = ([], [AUDIENCE], ["vault"], ["vault", AUDIENCE], ["other", "vault"])
    for wanted, confirmed in itertools.product(lists, lists):
        reply = Reply(encode(review | {"status": status | {"audiences": confirmed}}))
        yield f"token review: for {wanted}, confirmed for {confirmed}", partial(_review_token, wanted, reply)


def _authenticate(reply, session):
    session.services.replies["/authenticate"] = reply
    return session.log_in(f"token-{session.count}")


def _review_token(audiences, reply, session):
    session.services.replies["/authenticate"] = reply
    spec = {"token": f"token-{session.count}", "audiences": audiences}
    status = session.create("/apis/authentication.k8s.io/v1/tokenreviews", {"spec": spec})["status"]
    return {"code": 200 if status.pop("authenticated", False) else 401, **status, "error": None}


# Authorization


def _build_access_review(version, **status):
    return {"apiVersion": f"authorization.k8s.io/{version}", "kind": "SubjectAccessReview", "status": status}


def _iter_authorization_cases(version):
    attributes = {"verb": "get", "labelSelector": {"requirements": [{"key": "a", "values": ["b"]}]}}
    spec = {"user": "u", "groups": ["g"], "group": ["g"], "resourceAttributes": attributes}
    denial = _build_access_review(version, allowed=False, denied=True, reason="no", evaluationError="e")
    for name, reply in _iter_replies(denial | {"metadata": {"name": "n"}, "spec": spec}):
        yield f"authorization {version}: denial: {name}", partial(_authorize, version, "limitranges", reply)
    approval = _build_access_review(version, allowed=True, denied=False, reason="yes", evaluationError="e")
    for name, reply in _iter_replies(approval):
        yield f"authorization {version}: approval: {name}", partial(_authorize, version, "secrets", reply)


def _authorize(user, plural, reply, session):
    """RBAC allows a list of LimitRanges, but no list of Secrets."""
    return _request_as(user, "GET", f"/api/v1/namespaces/default/{plural}", reply, session)


def _request_as(user, method, path, reply, session):
    session.services.replies[f"/authorize-{user}"] = reply
    code, response = session.send(method, path, token=user)
    return {"code": code, "message": response.get("message") if code == 403 else None}


def _iter_selector_cases():
    denial = Reply(encode(_build_access_review("v1", allowed=False, denied=True)))
    labels = ("", "a=b", "a==b,c!=d", "a in (c,b),!d", "a notin (b),c", "a=", "a>1,b=c", "a=b,a=c", "a b", "a in ()")
    fields = ("", "a=b", "b!=c,a==", "a=b,a=c", "a=b\\,c", "metadata.name=n", "metadata.name=n,metadata.name=m", "a")
    for label, field in itertools.product(labels, fields):
        query = urlencode({"labelSelector": label, "fieldSelector": field})
        for method, path in (("GET", f"{MAPS}?"), ("GET", f"{MAPS}?watch=1&"), ("DELETE", f"{MAPS}?")):
            yield f"selectors: {method} {path}{query}", partial(_request_as, "v1", method, path + query, denial)
        texts = {"labelSelector": label, "fieldSelector": field}
        selectors = {kind: {"rawSelector": text} for kind, text in texts.items() if text}
        yield f"selectors: review of {query}", partial(_review_access, selectors, denial)
    for path in (f"{MAPS}/n", "/api/v1/watch/configmaps", "/version", "/api/v1/namespaces/default/pods/p/log"):
        url = f"{path}?labelSelector=a&fieldSelector=a=b"
        yield f"selectors: GET {path}", partial(_request_as, "v1", "GET", url, denial)
    for kind, operator, values in itertools.product(
        ("labelSelector", "fieldSelector"), ("In", "NotIn", "Exists", "DoesNotExist", "Gt"), ([], ["b"], ["b", "c"])
    ):
        selector = {"requirements": [{"key": "a", "operator": operator, "values": values}]}
        yield f"selectors: review of {kind} {operator} {values}", partial(_review_access, {kind: selector}, denial)
    for scope, rest in itertools.product(
        ("", "/namespaces/default", "/namespaces/kube-system"), ("", "?labelSelector=a", "?labelSelector=a+in+(b,c)")
    ):
        path = f"/api/v1{scope}/limitranges{rest}"
        yield f"match conditions: {path}", partial(_request_as, "conditions", "GET", path, denial)


def _review_access(selectors, reply, session):
    session.services.replies["/authorize-v1"] = reply
    spec = {"user": "v1", "resourceAttributes": {"verb": "list", "resource": "pods", **selectors}}
    code, response = session.send("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", {"spec": spec})
    return {"code": code, "status": response["status"]}


# Admission


def _iter_admission_cases(version):
    review = {"apiVersion": f"admission.k8s.io/{version}", "kind": "AdmissionReview"}
    mutate, validate = partial(_admit, f"mutating-{version}"), partial(_admit, f"validating-{version}")
    operations = [{"op": "add", "path": "/data/added", "value": "yes"}]
    patch = encode(operations)
    approval = {"uid": "$UID", "allowed": True, "warnings": ["w"], "auditAnnotations": {"a": "b"}}
    mutation = {"uid": "$UID", "allowed": True, "patch": _encode_base64(patch), "patchType": "JSONPatch"}
    special = {
        ".response.patch": [list(patch.encode()), _encode_base64(patch) + "\n", _encode_base64(patch + " ")[:-1]],
        ".response.status.code": [200, 400, 404, 422, 500, 599],
    }
    for name, reply in _iter_replies(review | {"response": mutation}, special):
        yield f"mutating {version}: {name}", partial(mutate, reply)
    request = {"uid": "u", "kind": {"kind": "k"}, "userInfo": {"groups": ["g"]}, "dryRun": True, "object": {}}
    for name, reply in _iter_replies(
        review | {"response": approval} | ({"request": request} if version == "v1" else {})
    ):
        yield f"validating {version}: approval: {name}", partial(validate, reply)
    for extra in ({"patch": ""}, {"patch": mutation["patch"]}, {"patchType": ""}, {"patchType": "JSONPatch"}):
        reply = Reply(encode(review | {"response": approval | extra}))
        yield f"validating {version}: with {extra}", partial(validate, reply)
    if version == "v1":
        for name, text in iter_variants(operations):
            reply = Reply(encode(review | {"response": mutation | {"patch": _encode_base64(text)}}))
            yield f"mutating v1: patch {name}", partial(mutate, reply)
        details = {"name": "n", "causes": [{"field": "f"}]}
        status = {"status": "Failure", "message": "no", "reason": "Forbidden", "code": 403, "details": details}
        denial = {"uid": "$UID", "allowed": False, "status": status}
        for name, reply in _iter_replies(review | {"response": denial}, special, ".response"):
            yield f"validating v1: denial: {name}", partial(validate, reply)


def _create_config_map(session, webhook):
    body = {"metadata": {"name": "m", "labels": {"webhook": webhook}}, "data": {"a": "b"}}
    return session.send("POST", f"{MAPS}?dryRun=All", body)


def _admit(webhook, reply, session):
    session.services.replies["/admit"] = reply
    code, response = _create_config_map(session, webhook)
    keys = ("message", "reason", "details") if "denied the request" in response.get("message", "") else ("data",)
    return {"code": code} | {key: response.get(key) for key in keys}


# Conversion


def _iter_conversion_cases(version):
    metadata = {"name": "w", "namespace": "default", "uid": "$OBJECT", "labels": {"a": "b"}}
    widget = {"apiVersion": f"{version}.example.com/v2", "kind": "Widget", "metadata": metadata, "size": 1}
    result = {"status": "Success", "message": "m", "code": 200}
    response = {"uid": "$UID", "convertedObjects": [widget], "result": result}
    review = {"apiVersion": f"apiextensions.k8s.io/{version}", "kind": "ConversionReview", "response": response}
    for name, reply in _iter_replies(review):
        if version == "v1" or "convertedObjects[0]." not in name:
            yield f"conversion {version}: {name}", partial(_convert, version, reply)


def _create_widget(session, version):
    widget = {"apiVersion": f"{version}.example.com/v1", "kind": "Widget", "metadata": {"name": "w"}}
    return session.send("POST", WIDGETS.format(version=version, served="v1"), widget)


def _convert(version, reply, session):
    """The object is a new one, because Podium caches conversions."""
    session.services.replies["/convert"] = reply
    session.send("DELETE", WIDGETS.format(version=version, served="v1") + "/w")
    _create_widget(session, version)
    code, response = session.send("GET", WIDGETS.format(version=version, served="v2") + "/w")
    content = {"size": response.get("size"), "labels": response["metadata"].get("labels")} if code == 200 else {}
    return {"code": code, **content}
