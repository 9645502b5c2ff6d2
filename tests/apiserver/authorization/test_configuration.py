import json

import pytest

from orchestrator.apiserver.authorization.configuration import API_VERSION, load_authorization_config
from orchestrator.apiserver.authorization.modes import parse_authorization_modes

RBAC = {"type": "RBAC", "name": "a"}
CONDITION = {"expression": "true"}


def webhook(name="w", **fields):
    connection = {"type": "KubeConfigFile", "kubeConfigFile": "/absent"}
    usual = {"timeout": "3s", "subjectAccessReviewVersion": "v1", "failurePolicy": "Deny", "connectionInfo": connection}
    return {"type": "Webhook", "name": name, "webhook": usual | fields}


@pytest.mark.parametrize(
    ("entries", "message"),
    [
        ([], "at least one authorization mode"),
        ([RBAC | {"type": "Other"}], "type: expected one of"),
        ([RBAC, RBAC | {"name": "b"}], "type: RBAC is there twice"),
        ([RBAC, RBAC | {"type": "Node"}], "name: a is there twice"),
        ([RBAC | {"type": "Webhook"}], "belongs to the type Webhook"),
        ([webhook(subjectAccessReviewVersion="v2")], "subjectAccessReviewVersion: expected v1"),
        ([webhook(matchConditions=[CONDITION])], "because there are match conditions"),
        ([webhook(matchConditions=[CONDITION] * 65)], "at most 64, found 65"),
        ([webhook(authorizedTTL="0s")], "authorizedTTL: must be > 0s, found 0s"),
        ([webhook("a"), webhook("b")], "/absent"),  # Two webhooks are valid, so their kubeconfig is read.
    ],
)
def test_an_unusable_list_of_authorizers_is_refused(tmp_path, entries, message):
    path = tmp_path / "authz.yaml"
    path.write_text(
        json.dumps({"apiVersion": API_VERSION, "kind": "AuthorizationConfiguration", "authorizers": entries})
    )
    with pytest.raises(ValueError, match=message):
        load_authorization_config(path)


@pytest.mark.parametrize(
    ("modes", "message"), [("Other", "different modes"), ("RBAC,RBAC", "different modes"), ("Webhook", "together")]
)
def test_an_unusable_list_of_modes_is_refused(modes, message):
    with pytest.raises(ValueError, match=message):
        parse_authorization_modes(modes, "", 0, 0, "v1")
