"""Views of objects that are not stored on a server."""

from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.client.view import PartDecoder, View


def view(obj: Object, revision: int = 1) -> View:
    return View(encode(obj, revision), PartDecoder())
