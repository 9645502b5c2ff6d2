"""The cluster in ``KUBECONFIG``."""

import os
import shutil
import subprocess
from pathlib import Path
from typing import Any


class KindCluster:
    def __init__(self, **_: Any) -> None:
        self.kubeconfig_path = Path(os.environ["CLUSTER_KUBECONFIG"])
        self.kubectl_path = shutil.which("kubectl")

    def create(self) -> None:
        """It runs already."""

    def delete(self) -> None:
        """It ends with the command."""

    def kubectl(self, *words: str) -> str:
        environment = {**os.environ, "KUBECONFIG": str(self.kubeconfig_path)}
        return subprocess.check_output([self.kubectl_path, *words], env=environment, text=True)
