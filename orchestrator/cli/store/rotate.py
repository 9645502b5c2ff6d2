"""``podium store rotate FILE``: add a new first encryption key. After the next start the store encrypts with it."""

import argparse
from pathlib import Path

from orchestrator.cli.errors import CommandError


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("file", type=Path, help="the file in the setting encryptionKeys")


def run(options: argparse.Namespace) -> int:
    from orchestrator.store.log.encryption import KeysUnusable, load_keys, rotate_keys

    try:
        if options.file.exists() and options.file.read_bytes().strip():
            load_keys(options.file)  # A file with other content must stay as it is.
        name = rotate_keys(options.file)
        others = load_keys(options.file).names[1:]
    except (OSError, KeysUnusable, UnicodeError) as error:
        raise CommandError(f"podium store rotate: {error}") from error
    print(f"{options.file}: Podium encrypts with key {name} after its next start")
    if others:
        print(f"keep {', '.join(others)} until the first snapshot after that start: about a minute of writes")
    print("on etcd, instead add the key at every member, and keep all keys until `podium store encrypt` has succeeded")
    if others:
        print("earlier snapshots of etcd and `podium store move --undo` need the old keys even after that")
    return 0
