import os
import tempfile
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from tests.kubelet.runtime.machine import (
    Machine,
    select_means,
)


@pytest.fixture
def home(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="podium-home-") as folder:
        os.chmod(folder, 0o755)
        monkeypatch.setenv("HOME", folder)
        yield Path(folder).resolve()


@pytest.fixture
async def machine(home: Path, means: str) -> AsyncIterator[Machine]:
    machine = Machine(home, select_means(means))
    await machine.kit.runtime.start(lambda uid: None)
    yield machine
    for pod in await machine.kit.runtime.pods():
        await machine.kit.runtime.remove_pod(pod.uid)
    await machine.kit.runtime.close()
