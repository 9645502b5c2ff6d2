"""Reads the file of ``--behaviours``."""

from pathlib import Path

from orchestrator.api.files.syntax import FileSyntaxError, load_yaml_document
from orchestrator.apimachinery.encoded import Object
from orchestrator.cluster.config import settings
from orchestrator.cluster.errors import ConfigError


def read_rule_documents(path: Path) -> list[Object]:
    """The checked rules for simulated containers in a list or a daemon's settings. Raises ``ValueError``."""
    try:
        document = load_yaml_document(path.read_bytes())
        rules = document.get("behaviours") if isinstance(document, dict) else document
        if not isinstance(rules, list):
            raise ConfigError("behaviours", "expected a list of rules, such as [{image: busybox, runSeconds: 1}]")
        return list(settings({"behaviours": rules})["behaviours"])
    except OSError as error:
        raise ValueError(f"cannot read {path}: {error.strerror}") from error
    except FileSyntaxError as error:
        raise ValueError(f"{path} is not YAML: {error}") from error
    except ConfigError as error:
        raise ValueError(f"{path}: {error}") from error
