"""A fake of a cloud's database service. It keeps a file for each database, so that they outlive the operator."""

import json
import secrets
from dataclasses import asdict, dataclass
from pathlib import Path


@dataclass
class Instance:
    host: str
    password: str
    gigabytes: int


class Cloud:
    """A real client would send HTTP requests in these methods. A test sets ``is_down``."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.is_down = False

    async def find(self, key: str) -> Instance | None:
        path = self._reach(key)
        return Instance(**json.loads(path.read_text())) if path.exists() else None

    async def put(self, key: str, gigabytes: int) -> Instance:
        """Create or resize the database."""
        instance = await self.find(key) or Instance(f"{key}.db.example.com", secrets.token_hex(), gigabytes)
        instance.gigabytes = gigabytes
        draft = self._reach(key).with_suffix(".new")
        draft.write_text(json.dumps(asdict(instance)))
        draft.replace(self._reach(key))
        return instance

    async def delete(self, key: str) -> None:
        self._reach(key).unlink(missing_ok=True)

    def _reach(self, key: str) -> Path:
        if self.is_down:
            raise ConnectionError("the cloud does not answer")
        return self._folder / f"{key}.json"
