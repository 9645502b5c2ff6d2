import pytest

from orchestrator.client.protocol import ApiRequest, Identity, PatchType, Verb
from tests.apiserver.harness import request, start_api_server


@pytest.mark.parametrize(
    ("account", "extra_request"),
    [
        ("serviceaccount-token-controller", request(Verb.GET, "secrets", "a")),
        ("deployment-controller", request(Verb.PATCH, "deployments", "a", body={}, patch_type=PatchType.MERGE)),
    ],
)
async def test_a_token_of_a_controllers_account_has_only_the_role_of_kubernetes(account, extra_request):
    async with start_api_server() as api:
        for is_remote, code in ((False, 404), (True, 403)):
            identity = Identity(f"system:serviceaccount:kube-system:{account}", remote=is_remote)
            assert (await api.api.ask(ApiRequest(identity, extra_request))).code == code
