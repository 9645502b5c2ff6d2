"""``SubjectAccessReview``: the question to an authorization webhook, and the structs of its answer. Pure."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import SelectorError, parse_label_selector
from orchestrator.apiserver.answer_types import ApiStruct, ObjectMeta
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.client.protocol import Identity

ATTRIBUTE_NAMES = ("namespace", "verb", "group", "version", "resource", "subresource", "name")
LABEL_OPERATORS = {
    "=": "In",
    "==": "In",
    "in": "In",
    "!=": "NotIn",
    "notin": "NotIn",
    "exists": "Exists",
    "!": "DoesNotExist",
}
"""A review cannot express ``>`` and ``<``. Without them, it asks for more than the request needs."""


class SelectorRequirement(ApiStruct, frozen=True):
    key: str = ""
    operator: str = ""
    values: list[str] = []


class SelectorAttributes(ApiStruct, frozen=True):
    raw_selector: str = ""
    requirements: list[SelectorRequirement] = []


class ResourceAttributes(ApiStruct, frozen=True):
    namespace: str = ""
    verb: str = ""
    group: str = ""
    version: str = ""
    resource: str = ""
    subresource: str = ""
    name: str = ""
    field_selector: SelectorAttributes | None = None
    label_selector: SelectorAttributes | None = None


class NonResourceAttributes(ApiStruct, frozen=True):
    path: str = ""
    verb: str = ""


class AccessReviewSpec(ApiStruct, frozen=True):
    resource_attributes: ResourceAttributes | None = None
    non_resource_attributes: NonResourceAttributes | None = None
    user: str = ""
    extra: dict[str, list[str]] = {}
    uid: str = ""


class AccessReviewSpecV1(AccessReviewSpec, frozen=True):
    groups: list[str] = []


class AccessReviewSpecV1beta1(AccessReviewSpec, frozen=True):
    group: list[str] = []


class AccessReviewStatus(ApiStruct, frozen=True):
    allowed: bool = False
    denied: bool = False
    reason: str = ""
    evaluation_error: str = ""


class AccessReview(ApiStruct, frozen=True):
    metadata: ObjectMeta = ObjectMeta()
    status: AccessReviewStatus = AccessReviewStatus()


class AccessReviewV1(AccessReview, frozen=True):
    spec: AccessReviewSpecV1 | None = None


class AccessReviewV1beta1(AccessReview, frozen=True):
    spec: AccessReviewSpecV1beta1 | None = None


REVIEW_TYPES: dict[str, type[AccessReview]] = {"v1": AccessReviewV1, "v1beta1": AccessReviewV1beta1}


def build_review(version: str, spec: Object) -> Object:
    if version == "v1beta1":
        spec = {"group" if key == "groups" else key: value for key, value in spec.items()}
    head = {"kind": "SubjectAccessReview", "apiVersion": f"authorization.k8s.io/{version}", "metadata": {}}
    return head | {"spec": spec, "status": {"allowed": False}}


def build_review_spec(identity: Identity, attributes: RequestAttributes) -> Object:
    """The spec of the SubjectAccessReview for a request."""
    subject = {"user": identity.user, "uid": identity.uid, "groups": list(identity.groups), "extra": identity.extra}
    spec: Object = {key: value for key, value in subject.items() if value}
    if attributes.path:
        return spec | {"nonResourceAttributes": {"path": attributes.path, "verb": str(attributes.verb)}}
    requested: Object = {name: str(value) for name in ATTRIBUTE_NAMES if (value := getattr(attributes, name))}
    if terms := _list_field_requirements(attributes):
        requested["fieldSelector"] = {"requirements": terms}
    if terms := _list_label_requirements(attributes.label_selector):
        requested["labelSelector"] = {"requirements": terms}
    return spec | {"resourceAttributes": requested}


def _list_field_requirements(attributes: RequestAttributes) -> list[Object]:
    return [
        {"key": name, "operator": operator, "values": [value]}
        for operator, fields in (("In", attributes.fields), ("NotIn", attributes.excluded_fields))
        for name, value in fields
    ]


def _list_label_requirements(text: str) -> list[Object]:
    try:
        requirements = parse_label_selector(text).requirements
    except SelectorError:
        return []
    return [
        {"key": term.key, "operator": LABEL_OPERATORS[term.operator]}
        | ({"values": list(term.values)} if term.values else {})
        for term in requirements
        if term.operator in LABEL_OPERATORS
    ]


def fill_unset_fields(spec: Object) -> Object:
    """The spec as match conditions see it. An unset field is empty, because reading a missing one would be an error."""
    request: Object = {"user": "", "uid": "", "groups": [], "extra": {}} | spec
    if "resourceAttributes" in spec:
        filled = request["resourceAttributes"] = dict.fromkeys(ATTRIBUTE_NAMES, "") | spec["resourceAttributes"]
        if "labelSelector" in filled:
            terms = filled["labelSelector"]["requirements"]
            filled["labelSelector"] = {"requirements": [{"values": []} | term for term in terms]}
    return request
