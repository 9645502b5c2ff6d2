"""Every recorded situation, asked about by users with few permissions."""

import json
import re

import pytest

from orchestrator import Cluster
from orchestrator.client.protocol import Identity
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.diagnostics.search import ObjectRead, Subject, run_search_async
from orchestrator.diagnostics.survey.problems import survey_cluster
from orchestrator.ui.namespace_map import build_map, find_broken_links
from orchestrator.ui.reads import perform_read
from orchestrator.ui.reasons import answer_why, build_chain_response, build_problems_response
from tests.diagnostics import asked
from tests.diagnostics.parts import object_
from tests.diagnostics.situations import workload
from tests.support.grants import BOB, build_binding, build_role_without

ROLES = ("view", "edit")
GROUP_COUNT = 24
GROUPS = [asked.TOGETHER[start::GROUP_COUNT] for start in range(GROUP_COUNT)] + [
    [situation] for situation in asked.ALONE
]


async def test_a_viewer_is_told_that_secrets_were_not_checked(cluster):
    variable = "env: [{name: A, valueFrom: {secretKeyRef: {name: login, key: a}}}]"
    await cluster.apply(object_("Secret", "login", "stringData: {a: b}"))
    await cluster.apply(workload(container=variable))
    await cluster.apply(build_binding("view"))
    await cluster.advance(10)
    survey = await build_problems_response(cluster._runtime.api, BOB, "default")
    assert survey["problems"] == []
    assert "secrets, which you may not read" in survey["unchecked"]


class Asker:
    """Asks as an administrator, and then as each user who lacks something that the answer needed."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.users = {}

    async def run(self, search, user):
        kinds = set()

        async def read(query):
            kinds.update([query.kind.resource] if isinstance(query, ObjectRead) else [])
            return await perform_read(self.cluster._runtime.api, user, query, self.cluster.system.clock.time())

        text = json.dumps(await run_search_async(search, read))
        return json.loads(re.sub(r'-[a-z0-9]{5}\\" is', r'\\" is', text)), kinds  # A dry run generates a new name.

    async def get_user(self, name):
        if name not in self.users:
            definitions = await self.cluster.list("customresourcedefinitions")
            role = build_role_without(name, [definition.spec.names.plural for definition in definitions])
            await self.cluster.apply([role, build_binding(name if name in ROLES else f"no-{name}", user=name)])
            await self.cluster.advance(0)
        return self.users.setdefault(name, Identity(name, BOB.groups))

    async def compare(self, build_search):
        _, kinds = await self.run(build_search(), ADMIN_IDENTITY)
        users = [await self.get_user(name) for name in (*ROLES, *sorted(kinds))]
        whole, _ = await self.run(build_search(), ADMIN_IDENTITY)
        return [(user, whole, (await self.run(build_search(), user))[0]) for user in users]


@pytest.mark.slow
@pytest.mark.nightly_except("0")
@pytest.mark.parametrize("number", range(len(GROUPS)))
async def test_an_answer_is_that_of_an_administrator_or_says_what_was_not_checked(number):
    silent = []
    async with Cluster(nodes=2 if number >= GROUP_COUNT else 4, clock="virtual", begin=asked.BEGIN) as cluster:
        namespaces, asker = await asked.prepare_situations(cluster, GROUPS[number]), Asker(cluster)
        for situation in GROUPS[number]:
            namespace = namespaces[situation.name]
            kind, name = await cluster._resolve_kind_and_name(situation.about, "")
            subject = Subject(kind, namespace if kind.namespaced else "", name)
            for user, whole, part in await asker.compare(
                lambda subject=subject: answer_why(subject, with_facts=True, may_connect=True, host="")
            ):
                await build_chain_response(cluster._runtime.api, user, subject, None)
                if part["sentence"] != whole["sentence"] and "may not" not in str(part):
                    silent.append((situation.name, user.user, whole["sentence"], part["sentence"]))
            for build_search in (
                lambda namespace=namespace: survey_cluster(namespace, find_broken_links),
                lambda namespace=namespace: build_map(namespace),
            ):
                for user, whole, part in await asker.compare(build_search):
                    if part != whole and "may not" not in str(part["unchecked"]):
                        silent.append((situation.name, user.user, [key for key in whole if whole[key] != part[key]]))
    assert not silent, "\n".join(map(str, silent))
