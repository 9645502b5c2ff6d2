"""``podium image load|list|remove``: the images that pods can use without pulling them.

``source`` finds an image by the word that the user gave, ``archive`` reads and converts its file, ``stores`` finds the
nodes that need it. Nodes that share their images, such as all those of one Docker engine, get one copy.
"""

from __future__ import annotations

import argparse
import sys

from orchestrator.cli.image import archive, source
from orchestrator.cli.image.stores import Store, find_stores
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.session import Session
from orchestrator.cli.show.table import table
from orchestrator.cli.terminal import CommandError

MEGABYTE = 1_000_000
DIGEST_CHARACTERS = 12


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("action", choices=["load", "list", "remove"])
    parser.add_argument(
        "images",
        nargs="*",
        metavar="IMAGE",
        help="load: an archive of docker save or an OCI layout, - for standard input, or the name of an image in the "
        "Docker engine; remove: the names of images",
    )
    parser.add_argument("--name", default="", help="load: the name for an image whose archive has none")
    sessions.arguments(parser)


def run(options: argparse.Namespace) -> int:
    given = list(options.images)
    if options.action == "load" and not given and not sys.stdin.isatty():
        given = ["-"]
    if (options.action == "list") == bool(given):
        wanted = "no names" if given else "an image"
        raise CommandError(f"expected {wanted} after podium image {options.action}", code=2)
    with Session.begin(options) as session:
        stores = find_stores(session)
        if options.action == "list":
            return show(stores)
        if options.action == "remove":
            return remove(stores, given)
        for one in given:
            load(stores, one, options.name)
    return 0


def show(stores: list[Store]) -> int:
    rows = [("IMAGE", "ID", "SIZE", "NODES")]
    for store in stores:
        for image in store.images:
            size = f"{image.size_bytes / MEGABYTE:.1f} MB" if image.size_bytes else ""
            rows += [(name, short(image.id), size, store.label) for name in image.names]
        if store.note:
            print(f"{store.label}: {store.note}", file=sys.stderr)
    if len(rows) > 1:
        print("\n".join(table(rows)))
    return 0


def short(identity: str) -> str:
    digest = identity.removeprefix("sha256:")
    return digest[:DIGEST_CHARACTERS] if digest != identity else identity


def remove(stores: list[Store], names: list[str]) -> int:
    """Remove each image from the nodes that have it. Raises ``CommandError`` if no node does."""
    for name in names:
        holders = [store for store in stores if store.has(name)]
        if not holders:
            notes = [f"{store.label}: {store.note}" for store in stores if store.note]
            raise CommandError(f"no node has an image {name}" + "".join(f"; {note}" for note in notes))
        for store in holders:
            if store.note:
                raise CommandError(f"{store.label}: {store.note}")
            store.remove(name)
            print(f"{name} removed from {store.label}")
    return 0


def load(stores: list[Store], word: str, name: str) -> None:
    takers = []
    for store in stores:
        if store.id:
            takers.append(store)
        elif store.needed:
            raise CommandError(f"{store.label}: {store.note}")
        else:
            print(f"nothing to load: {store.note} ({store.label})")
    if not takers:
        return
    engine = source.engine_of(word)
    for store in takers:
        if engine == store.id:
            print(f"{word} is in the Docker engine of {store.label} already{hint(word)}")
    takers = [store for store in takers if store.id != engine]
    if not takers:
        return
    title = "standard input" if word == source.STDIN else word
    with (
        source.opened(word, exported=bool(engine)) as path,
        archive.prepared(path, title, name, takers[0].architecture) as ready,
    ):
        for store in takers:
            for loaded in store.load(ready):
                print(f"{loaded} loaded to {store.label}{hint(loaded)}", flush=True)


def hint(name: str) -> str:
    """A hint for an image with the tag ``latest`` or no tag, which Kubernetes pulls even if the node has it."""
    path = name.rpartition("/")[2]
    if name.startswith("sha256:") or not (path.endswith(":latest") or ":" not in path):
        return ""
    return " · pods need imagePullPolicy: IfNotPresent, for the tag latest is pulled each time"
