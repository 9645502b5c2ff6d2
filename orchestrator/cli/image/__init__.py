"""``podium image load|list|remove``: the images that pods can use without pulling them.

``source`` finds an image by the argument that the user gave, ``archive`` reads and converts its file, ``stores`` finds
the nodes that need it. Nodes that share their images, such as all those of one Docker engine, get one copy.
"""

import argparse
import sys

from orchestrator.cli.errors import CommandError
from orchestrator.cli.image import archive, source
from orchestrator.cli.image.stores import ImageStore, find_stores
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.session import CommandSession
from orchestrator.terminal.table import format_table

MEGABYTE = 1_000_000
DIGEST_CHARACTERS = 12


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("action", choices=["load", "list", "remove"], help="what to do")
    parser.add_argument(
        "images",
        nargs="*",
        metavar="IMAGE",
        help="load: an archive of docker save or an OCI layout, - for standard input, or the name of an image in the "
        "Docker engine; remove: the names of images",
    )
    parser.add_argument("--name", default="", help="load: the name for an image whose archive has none")
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    images = list(options.images)
    if options.action == "load" and not images and not sys.stdin.isatty():
        images = ["-"]
    if (options.action == "list") == bool(images):
        wanted = "no names" if images else "an image"
        raise CommandError(f"expected {wanted} after podium image {options.action}", code=2)
    with CommandSession.from_options(options) as session:
        stores = find_stores(session)
        if options.action == "list":
            return print_images(stores)
        if options.action == "remove":
            return remove_images(stores, images)
        for image in images:
            load_image(stores, image, options.name)
    return 0


def print_images(stores: list[ImageStore]) -> int:
    rows = [("IMAGE", "ID", "SIZE", "NODES")]
    for store in stores:
        for image in store.images:
            size = f"{image.size_bytes / MEGABYTE:.1f} MB" if image.size_bytes else ""
            rows += [(name, shorten_image_id(image.id), size, store.label) for name in image.names]
        if store.note:
            print(f"{store.label}: {store.note}", file=sys.stderr)
    if len(rows) > 1:
        print("\n".join(format_table(rows)))
    return 0


def shorten_image_id(identity: str) -> str:
    digest = identity.removeprefix("sha256:")
    return digest[:DIGEST_CHARACTERS] if digest != identity else identity


def remove_images(stores: list[ImageStore], names: list[str]) -> int:
    """Remove each image from the nodes that have it. Raises ``CommandError`` if no node does."""
    for name in names:
        holders = [store for store in stores if store.has_image(name)]
        if not holders:
            notes = [f"{store.label}: {store.note}" for store in stores if store.note]
            raise CommandError(f"no node has an image {name}" + "".join(f"; {note}" for note in notes))
        for store in holders:
            if store.note:
                raise CommandError(f"{store.label}: {store.note}")
            store.remove(name)
            print(f"{name} removed from {store.label}")
    return 0


def load_image(stores: list[ImageStore], reference: str, name: str) -> None:
    targets = []
    for store in stores:
        if store.id:
            targets.append(store)
        elif store.needed:
            raise CommandError(f"{store.label}: {store.note}")
        else:
            print(f"nothing to load: {store.note} ({store.label})")
    if not targets:
        return
    engine = source.find_engine_with_image(reference)
    for store in targets:
        if engine == store.id and not name:
            print(f"{reference} is in the Docker engine of {store.label} already{format_pull_policy_hint(reference)}")
    targets = [store for store in targets if store.id != engine or name]
    if not targets:
        return
    title = "standard input" if reference == source.STDIN else reference
    with (
        source.open_image_source(reference, exported=bool(engine)) as path,
        archive.prepare_archive(path, title, name, targets[0].architecture) as archive_path,
    ):
        for store in targets:
            loaded_names = store.load(archive_path)
            for loaded in loaded_names:
                print(f"{loaded} loaded to {store.label}{format_pull_policy_hint(loaded)}", flush=True)
            if name and not any(_is_same_name(loaded, name) for loaded in loaded_names):
                print(f"no image was named {name}: --name applies only to an image without a name", file=sys.stderr)


def _is_same_name(loaded: str, name: str) -> bool:
    """Engines add or remove a default registry, such as ``docker.io/library/`` or ``localhost/``."""
    shorter, longer = sorted((f"/{loaded}", f"/{archive.add_default_tag(name)}"), key=len)
    return longer.endswith(shorter)


def format_pull_policy_hint(name: str) -> str:
    """A hint for an image with the tag ``latest`` or no tag, which Kubernetes pulls even if the node has it."""
    path = name.rpartition("/")[2]
    if name.startswith("sha256:") or not (path.endswith(":latest") or ":" not in path):
        return ""
    return " · pods need imagePullPolicy: IfNotPresent, for the tag latest is pulled each time"
