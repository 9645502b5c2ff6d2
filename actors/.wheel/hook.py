"""Lays out the wheel of podium-actors so that it shares no file with the wheel of podium. See ``loader.py``."""

from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class LayoutHook(BuildHookInterface):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        if version == "editable":
            return
        root, targets = Path(self.root), build_data["force_include"]
        packages = [root]
        for package in packages:
            packages += sorted(path.parent for path in package.glob("*/__init__.py"))
            for path in sorted([*package.glob("*.py"), *package.glob("py.typed")]):
                targets[str(path)] = f"podium_actors/actors/{path.relative_to(root).as_posix()}"
        targets[str(root / ".wheel/loader.py")] = "actors.py"
        targets[str(root / ".wheel/podium_actors.pth")] = "podium_actors.pth"
