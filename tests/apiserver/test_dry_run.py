"""What only the store would refuse is accepted in a dry run, as by kube-apiserver."""

from orchestrator.client.protocol import Options, Verb
from tests.apiserver.harness import config_map, request, start_api_server


async def test_a_new_object_may_name_a_revision_in_a_dry_run_alone() -> None:
    async with start_api_server() as api:
        body = config_map("a")
        body["metadata"]["resourceVersion"] = "7"
        create = request(Verb.CREATE, "configmaps", body=body)
        assert (await api.ask(create)).code == 400
        dry = request(Verb.CREATE, "configmaps", body=body, options=Options(dry_run=True))
        assert (await api.ask(dry)).code == 201
