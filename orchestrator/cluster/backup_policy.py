"""The setting ``backup``: where backups go, and when the daemon creates them."""

from dataclasses import dataclass
from pathlib import Path
from typing import Any

from orchestrator.cluster.errors import ConfigError

S3_SCHEME = "s3://"
KEEP_ALL = "all"
PAUSE_NOTICE = "pausing the pod"
"""The beginning of a message of the command that is no warning."""
RETENTION_WARNING = "older backups are not deleted"
"""The words by which the schedule recognizes this warning of ``podium backup create``."""
ENCRYPTION_REMEDY = (
    "encrypt it with --encryption-key FILE or the setting backup.encryptionKey, or allow that with --unencrypted or "
    "backup.unencrypted: true"
)
FIELD_TYPES = {
    "schedule": str,
    "keep": int,
    "destination": str,
    "volumes": bool,
    "encryptionKey": str,
    "s3Endpoint": str,
    "unencrypted": bool,
}


@dataclass(frozen=True, slots=True)
class BackupPolicy:
    schedule: str = ""
    """A schedule as in a CronJob, in UTC. Empty: the daemon creates no backups."""
    keep: int = 7
    """How many scheduled backups are kept. 0, which is ``all`` in the setting, deletes no backup."""
    destination: str = ""
    """A directory or ``s3://BUCKET/PREFIX``. Empty: a directory in the data directory."""
    volumes: bool = False
    encryption_key: Path | None = None
    s3_endpoint: str = ""
    unencrypted: bool = False
    """Whether the user means to have archives without encryption where ``explain_exposure`` would refuse them."""

    def explain_exposure(self, location: str, *, encrypts_secrets: bool) -> str:
        """Why the backup of a cluster to ``location`` must be refused, and the remedy; "" if it is allowed."""
        if self.encryption_key is not None or self.unencrypted:
            return ""
        if location.startswith(S3_SCHEME):
            problem = "put the cluster's private keys and Secrets into S3 without encryption"
        elif encrypts_secrets:
            problem = "have the Secrets in plain text, although the cluster encrypts them with encryptionKeys"
        else:
            return ""
        return f"the archive would {problem}; {ENCRYPTION_REMEDY}"

    def to_document(self) -> dict[str, Any]:
        values = (self.schedule, self.keep or KEEP_ALL, self.destination, self.volumes, str(self.encryption_key or ""))
        fields = zip(FIELD_TYPES, (*values, self.s3_endpoint, self.unencrypted), strict=True)
        return {name: value for name, value in fields if value}


def parse_backup_policy(section: dict[str, Any], folder: Path) -> BackupPolicy:
    """Read the setting, whose relative paths start at ``folder``. Raises ``ConfigError``."""
    for name, value in section.items():
        if name not in FIELD_TYPES:
            raise ConfigError(f"backup.{name}", f"no such setting; there are {', '.join(sorted(FIELD_TYPES))}")
        if type(value) is not FIELD_TYPES[name] and (name, value) != ("keep", KEEP_ALL):
            raise ConfigError(f"backup.{name}", f"expected {FIELD_TYPES[name].__name__}, found {value!r}")
    keep, key_file = section.get("keep", BackupPolicy().keep), section.get("encryptionKey")
    if keep != KEEP_ALL and keep < 1:
        raise ConfigError("backup.keep", f"expected at least 1, or {KEEP_ALL}, found {keep}")
    return BackupPolicy(
        _check_schedule(section.get("schedule", "")),
        0 if keep == KEEP_ALL else keep,
        _resolve_destination(section.get("destination", ""), folder),
        section.get("volumes", False),
        (folder / Path(key_file).expanduser()).absolute() if key_file else None,
        section.get("s3Endpoint", ""),
        section.get("unencrypted", False),
    )


def _check_schedule(text: str) -> str:
    if text:
        from orchestrator.controllers.jobs.schedule import CronSchedule, ScheduleError

        try:
            CronSchedule(text)
        except ScheduleError as error:
            raise ConfigError("backup.schedule", str(error)) from error
    return text


def _resolve_destination(text: str, folder: Path) -> str:
    if not text or text.startswith(S3_SCHEME):
        return text
    if "://" in text:
        raise ConfigError("backup.destination", f"expected a directory or {S3_SCHEME}BUCKET/PREFIX, found {text!r}")
    return str((folder / Path(text).expanduser()).absolute())
