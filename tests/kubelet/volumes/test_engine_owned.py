"""A daemon without root asks its engine to set the owners of files, and only when that is needed."""

import shutil

import pytest

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from tests.kubelet.volumes.harness import CLAIM, GROUP

pytestmark = pytest.mark.real_loop
EMPTY_DIR = {"name": "data", "emptyDir": {}}


class Engine:
    def __init__(self, sets_owners=True, failures=0):
        self.sets_owners, self.failures, self.calls = sets_owners, failures, []

    async def set_owners(self, folder, owners, group, **options):
        self.calls.append((owners, group))
        if len(self.calls) <= self.failures:
            raise RuntimeFailure("EngineFailed", "no")


def build_files(mode, field="metadata.name"):
    return {
        "name": "data",
        "downwardAPI": {"items": [{"path": "file", "mode": mode, "fieldRef": {"fieldPath": field}}]},
    }


@pytest.mark.parametrize("sets_owners", [False, True])
@pytest.mark.parametrize(
    ("volume", "group", "calls"),
    [
        (EMPTY_DIR, None, []),
        (EMPTY_DIR, GROUP, [({".": 0}, GROUP)]),
        (CLAIM, GROUP, [({}, GROUP)]),
        (build_files(0o644), None, []),
        (build_files(0o600), None, [({"..gen-1/file": 0}, None)]),
    ],
)
async def test_owners_are_set_once_if_access_depends_on_them(node, sets_owners, volume, group, calls):
    node.configure(engine=(engine := Engine(sets_owners)))
    await node.claim(spec={"local": {"path": str(node.folder)}})
    for _ in range(2):
        await node.prepare(volume, fsGroup=group)
    assert engine.calls == (calls if sets_owners else [])


@pytest.mark.parametrize("volume", [EMPTY_DIR, build_files(0o600)])
async def test_a_failed_change_of_owners_is_repeated(node, volume):
    node.configure(engine=(engine := Engine(failures=1)))
    with pytest.raises(RuntimeFailure):
        await node.prepare(volume, fsGroup=GROUP)
    await node.prepare(volume, fsGroup=GROUP)
    assert len(engine.calls) == 2


async def test_changed_or_lost_files_are_written_again(node):
    node.configure(engine=Engine())
    await node.prepare(build_files(0o600))
    for _ in range(2):
        await node.prepare(build_files(0o600, "metadata.namespace"))
        assert (await node.find_path("data") / "file").read_text() == "default"
        shutil.rmtree(await node.find_path("data"))
