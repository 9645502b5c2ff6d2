"""Impersonation and access reviews."""

import pytest

from tests.apiserver.authorization.rules import rule
from tests.oracle.cases import NAMESPACE

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

REVIEWS = "/apis/authorization.k8s.io/v1"
SELF_REVIEWS = "/apis/authentication.k8s.io/v1/selfsubjectreviews"


@pytest.mark.parametrize(
    ("user", "group", "groups"),
    [
        ("system:serviceaccount:a:b", "", "system:serviceaccounts system:serviceaccounts:a system:authenticated"),
        ("system:serviceaccount:a", "", "system:authenticated"),
        ("system:serviceaccount:a:Not_Valid", "", "system:authenticated"),
        ("guest", "system:unauthenticated", "system:unauthenticated"),
        ("system:anonymous", "team", "team system:unauthenticated"),
    ],
)
def test_an_impersonated_user_gets_the_implied_groups(admin, user, group, groups):
    admin.grant(rule("create", "authentication.k8s.io", "selfsubjectreviews"), user=user)
    assert admin.impersonate(user, group).post(SELF_REVIEWS, {}).body["status"]["userInfo"]["groups"] == groups.split()


@pytest.mark.parametrize(
    ("metadata", "attributes", "code"),
    [
        ({}, {"resourceAttributes": {"namespace": NAMESPACE}}, 201),
        ({"namespace": "other"}, {"resourceAttributes": {"namespace": NAMESPACE}}, 400),
        ({}, {"resourceAttributes": {"namespace": "other"}}, 422),
        ({}, {"resourceAttributes": {"verb": "get"}}, 422),
        ({}, {"nonResourceAttributes": {"path": "/metrics"}}, 422),
    ],
)
def test_a_local_review_stays_in_its_namespace(admin, metadata, attributes, code):
    review = {"metadata": metadata, "spec": {"user": "ann", **attributes}}
    assert admin.post(f"{REVIEWS}/namespaces/{NAMESPACE}/localsubjectaccessreviews", review).code == code


def test_a_review_takes_no_name_from_its_selector(admin):
    user = admin.grant(rule("list", "", "secrets", "own"))
    for fields, is_allowed in ({"name": "own"}, True), ({"fieldSelector": {"rawSelector": "metadata.name=own"}}, False):
        spec = {"resourceAttributes": {"verb": "list", "resource": "secrets", **fields}}
        assert user.post(f"{REVIEWS}/selfsubjectaccessreviews", {"spec": spec}).body["status"]["allowed"] is is_allowed
