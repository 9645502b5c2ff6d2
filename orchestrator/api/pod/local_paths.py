"""Validation of paths below a mounted volume."""

from __future__ import annotations

from orchestrator.apimachinery.field import FieldError, Path, invalid


def validate_descending_path(target: str, path: Path) -> list[FieldError]:
    """Validates a relative path that must not contain ``..``."""
    errors = [invalid(path, target, "must be a relative path")] if target.startswith("/") else []
    return errors + validate_no_backsteps(target, path)


def validate_no_backsteps(target: str, path: Path) -> list[FieldError]:
    return [invalid(path, target, "must not contain '..'")] if ".." in target.split("/") else []


def validate_volume_file_path(target: str, path: Path) -> list[FieldError]:
    """Validates the path of a generated file. The names of a volume's own files begin with two dots."""
    errors = validate_descending_path(target, path)
    if target.startswith("..") and not target.startswith("../"):
        errors.append(invalid(path, target, "must not start with '..'"))
    return errors
