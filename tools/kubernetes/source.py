"""The source code of one release of Kubernetes, from ``go mod download``."""

import json
import os
import re
import subprocess
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path
from typing import Any

import yaml

from tools.kubernetes.go_types import GoType, read_package

TYPE_PACKAGES = {
    "api": ["*/v[0-9]*"],
    "apimachinery": [
        "pkg/api/resource",
        "pkg/apis/meta/v1",
        "pkg/runtime",
        "pkg/types",
        "pkg/util/intstr",
        "pkg/version",
    ],
    "apiextensions-apiserver": ["pkg/apis/apiextensions/v[0-9]*"],
    "apiextensions-api": ["pkg/apis/apiextensions/v[0-9]*"],
    "kube-aggregator": ["pkg/apis/apiregistration/v[0-9]*"],
}
"""Patterns of the packages that declare the types of the API, by module. Later modules take precedence."""


class SourceError(Exception):
    """A release cannot be downloaded, or its source has a form that a generator does not understand."""


@dataclass(frozen=True)
class Source:
    release: str
    """The version without the leading ``v``."""

    @property
    def minor(self) -> int:
        return int(self.release.split(".")[1])

    def locate_module(self, module: str) -> Path:
        """The folder of ``k8s.io/<module>``. All modules but ``kubernetes`` have the major version 0."""
        return _download_module(
            f"k8s.io/{module}@v{self.release if module == 'kubernetes' else '0' + self.release[1:]}"
        )

    def read_text(self, path: str, module: str = "kubernetes") -> str:
        return (self.locate_module(module) / path).read_text(encoding="utf-8")

    def read_json(self, path: str) -> Any:
        return json.loads(self.read_text(path))

    def read_yaml(self, path: str) -> Any:
        return yaml.safe_load(self.read_text(path))

    @cached_property
    def modules(self) -> set[str]:
        """The names of the modules that belong to the release."""
        return {"kubernetes", *re.findall(r"k8s\.io/([\w-]+) => \./staging", self.read_text("go.mod"))}

    @cached_property
    def type_packages(self) -> dict[str, Path]:
        """The folders of the packages with API types, by import path."""
        return {
            f"k8s.io/{module}/{folder.relative_to(root).as_posix()}": folder
            for module, patterns in TYPE_PACKAGES.items()
            if module in self.modules
            for root in [self.locate_module(module)]
            for pattern in patterns
            for folder in sorted(root.glob(pattern))
        }

    @cached_property
    def go_types(self) -> dict[str, GoType]:
        """The API types by OpenAPI name."""
        packages = (read_package(folder, package) for package, folder in self.type_packages.items())
        return {name: declared for types in packages for name, declared in types.items()}

    @cached_property
    def definitions(self) -> dict[str, Any]:
        """The published OpenAPI definitions."""
        definitions: dict[str, Any] = self.read_json("api/openapi-spec/swagger.json")["definitions"]
        return definitions


@cache
def _download_module(module: str) -> Path:
    command = ["go", "mod", "download", "-json", module]
    try:
        # Outside of any Go module, no go.mod affects the result.
        process = subprocess.run(command, cwd=os.sep, check=False, capture_output=True, text=True)
    except FileNotFoundError:
        raise SourceError("the generators need the command `go`") from None
    result = json.loads(process.stdout or "{}")
    if "Dir" not in result:
        raise SourceError(f"cannot download {module}: {result.get('Error') or process.stderr.strip()}")
    return Path(result["Dir"])
