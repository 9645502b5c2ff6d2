"""Parses the arguments of ``python -m actors``, runs the command, and reports its failure."""

import argparse
import asyncio
import io
import os
import sys
from collections.abc import Sequence
from contextlib import nullcontext
from typing import cast

from actors.admin.address import parse_address
from actors.admin.erasing import erase_actor
from actors.admin.errors import CommandFailed
from actors.admin.importing import import_actors
from actors.admin.messages import settle_failed_message
from actors.admin.reading import export_actors, list_actors, show_actor
from actors.admin.terminal import report
from actors.errors import StoreFailed

STORES = """\
STORE is one of:
  bank.db                                      an SQLite file
  postgresql://user@host/database?schema=NAME  the default schema is "actors"
  etcd://user@host:2379,host:2379/PREFIX       the default prefix is "actors"
  etcds://host:2379/PREFIX?cacert=FILE&cert=FILE&key=FILE
Passwords are read from PGPASSWORD and ETCDCTL_PASSWORD."""
INTERRUPTED, BROKEN_PIPE = 130, 141
"""The statuses that a shell reports for SIGINT and SIGPIPE."""


def build_parser() -> argparse.ArgumentParser:
    layout = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser(
        "python -m actors", description="Inspect and repair stored actors.", epilog=STORES, formatter_class=layout
    )
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")

    def add_command(name: str, summary: str, *, has_actor: bool = False) -> argparse.ArgumentParser:
        command = commands.add_parser(
            name, help=summary, description=summary, epilog=STORES, formatter_class=layout, allow_abbrev=False
        )
        command.add_argument("store", metavar="STORE", help="a file or a URL; see below")
        if has_actor:
            command.add_argument("actor", metavar="ACTOR", help="a name that list prints, such as accounts/ann")
        return command

    listing = add_command("list", "print each actor with its size, holder and pending work")
    add_command("show", "print one actor as JSON", has_actor=True)
    exporting = add_command("export", "print actors as JSON Lines, without loss")
    for command in (listing, exporting):
        command.add_argument("prefix", metavar="PREFIX", nargs="?", default="", help="only the names that begin so")
    importing = add_command("import", "store the actors of an export, which may be edited")
    importing.add_argument("file", metavar="FILE", nargs="?", default="-", help="by default the standard input")
    importing.add_argument("--overwrite", action="store_true", help="replace actors that are stored already")
    erasing = add_command("erase", "delete an actor with its reminders, jobs and subscriptions", has_actor=True)
    erasing.add_argument("--descendants", choices=("erase", "keep"), help="what happens to the actors below it")
    erasing.add_argument("--yes", "-y", action="store_true", help="do not ask")
    for name, summary in (
        ("retry", "send a failed message again"),
        ("discard", "delete a failed message, and print it"),
    ):
        add_command(name, summary, has_actor=True).add_argument("id", metavar="ID", help="as show prints it in failed")
    return parser


async def run_command(arguments: argparse.Namespace) -> None:
    store = parse_address(arguments.store)
    match arguments.command:
        case "list":
            await list_actors(store, arguments.prefix)
        case "show":
            await show_actor(store, arguments.actor)
        case "export":
            await export_actors(store, arguments.prefix)
        case "import":
            path = arguments.file
            with nullcontext(sys.stdin.buffer) if path == "-" else open(path, "rb") as file:  # noqa: ASYNC230
                await import_actors(store, cast("io.BufferedReader", file), overwrite=arguments.overwrite)
        case "erase":
            await erase_actor(store, arguments.actor, descendants=arguments.descendants, is_confirmed=arguments.yes)
        case "retry" | "discard":
            await settle_failed_message(store, arguments.actor, arguments.id, discards=arguments.command == "discard")


def main(argv: Sequence[str] | None = None) -> int:
    """Returns the exit status."""
    arguments = build_parser().parse_args(argv)
    try:
        asyncio.run(run_command(arguments))
        sys.stdout.flush()
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())  # Python flushes once more when it exits.
        return BROKEN_PIPE
    except KeyboardInterrupt:
        report("interrupted")
        return INTERRUPTED
    except (CommandFailed, StoreFailed, OSError, UnicodeEncodeError) as error:
        report(f"error: {error}")
        return 1
    return 0
