"""The stored replies of the last release and of this one answer the repeats of each other's asks."""

import pytest

from tests.e2e.releases import CURRENT_TREE, RELEASES, extract_release, run_python

PROGRAM = f"""
import asyncio, sys
sys.path.append({str(CURRENT_TREE)!r})
from actors import Keyed, System
from tests.actors.durable.till import TILLS, Pay, Total

async def pay(path, ask_id):
    async with System(store=path) as system:
        for kind in TILLS:
            till = (await system.spawn(Keyed(kind), name=kind.__name__)).of("x")
            print(await till.ask(Pay(5), 60.0, id=ask_id), await till.ask(Total(), 60.0))

asyncio.run(pay(*sys.argv[1:]))
"""


@pytest.mark.slow
def test_a_repeat_gets_the_reply_that_the_other_release_has_stored(tmp_path):
    """SEMANTICS 22.9, 22.24"""
    release, path = extract_release(RELEASES[-1], tmp_path), tmp_path / "tills.db"
    steps = [(release, "a", "5 5"), (CURRENT_TREE, "a", "5 5"), (CURRENT_TREE, "b", "10 10"), (release, "b", "10 10")]
    for tree, ask_id, expected in steps:
        assert run_python(tree, "-c", PROGRAM, path, ask_id).splitlines() == [expected] * 3
