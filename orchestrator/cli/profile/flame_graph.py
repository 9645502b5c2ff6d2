"""Draws a profile as a flame graph in one HTML file: processes at the top, then actors, then functions. Pure.

The boxes are nested elements, so the browser does the layout, and zooming only hides the siblings of a box.
"""

import zlib
from dataclasses import dataclass, field
from html import escape

from orchestrator.cli.remote.connection import Object

MIN_SHARE = 0.0005
"""A box with a smaller share of the total time is left out, which bounds the size of the page."""
MAX_DEPTH = 150
"""Deeper frames are left out, because browsers limit the nesting of elements."""
STYLE = """
body { font: 14px/1.5 system-ui, sans-serif; margin: 1.5em; color: #1b1b1b; background: #fff; }
h1 { font-size: 1.4em; margin: 0; }
#graph div { display: flex; flex-wrap: wrap; align-content: start; min-width: 0; overflow: hidden; }
#graph button { all: unset; flex: 0 0 100%; min-width: 0; font-size: 12px; line-height: 20px; text-indent: 4px;
  overflow: hidden; white-space: nowrap; text-overflow: ellipsis; cursor: pointer; box-shadow: inset -1px -1px #fff;
  background: hsl(var(--hue) 85% 74%); }
#graph .process > button { background: #d5d9de; font-weight: 600; }
#graph .actor > button { background: #a9cff0; font-weight: 600; }
#graph button:hover, #graph button:focus-visible { filter: brightness(.88); }
#graph button.match { background: #e5a3f5; }
#graph .zoomed { width: 100% !important; }
#graph div:has(> .zoomed) > div:not(.zoomed) { display: none; }
#details { position: sticky; top: 0; z-index: 1; min-height: 1.5em; padding: .3em 0; background: #fff; }
"""
SCRIPT = """
const graph = document.getElementById("graph");
graph.onclick = ({ target }) => {
  if (target.tagName !== "BUTTON") return;
  for (const box of graph.querySelectorAll(".zoomed")) box.classList.remove("zoomed");
  for (let box = target.parentNode; box !== graph; box = box.parentNode) box.classList.add("zoomed");
};
for (const type of ["mouseover", "focusin"]) {
  graph.addEventListener(type, ({ target }) => { document.getElementById("details").textContent = target.title; });
}
document.getElementById("search").oninput = ({ target }) => {
  const text = target.value.toLowerCase();
  for (const label of graph.querySelectorAll("button")) {
    label.classList.toggle("match", text !== "" && label.title.toLowerCase().includes(text));
  }
};
"""


@dataclass(slots=True)
class Box:
    """A process, an actor or a function. ``seconds`` includes the time of the children."""

    name: str
    location: str = ""
    seconds: float = 0.0
    children: dict[tuple[str, str], Box] = field(default_factory=dict)


def build_tree(profile: Object) -> Box:
    root = Box("all processes")
    for process in profile["processes"]:
        for stack in process["stacks"]:
            frames = [process["frames"][index] for index in stack["frames"][:MAX_DEPTH]]
            box = root
            box.seconds += stack["seconds"]
            for name, location in [(process["process"], ""), (stack["actor"], ""), *frames]:
                box = box.children.setdefault((name, location), Box(name, location))
                box.seconds += stack["seconds"]
    return root


def render_flame_graph(profile: Object, server: str) -> str:
    root = build_tree(profile)
    samples = sum(process["samples"] for process in profile["processes"])
    warnings = "".join(
        f"<p>The process {escape(process['process'])} is missing: {escape(process['error'])}</p>"
        for process in profile["processes"]
        if process["error"]
    )
    graph = _render_box(root, root.seconds, root.seconds, 0) if root.seconds else "The daemon was idle."
    return (
        '<!doctype html>\n<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">'
        f"<title>CPU profile</title><style>{STYLE}</style><main><h1>CPU profile of {escape(server)}</h1>"
        f"<p>{root.seconds:.2f} s of CPU time in {profile['seconds']:g} s, from {samples:,} samples. Processes are "
        "grey, actors are blue, and each function is below its caller. Click a box to zoom in, and the top box to zoom "
        f'out.</p>{warnings}<label>Highlight <input id="search" type="search" placeholder="function or file"></label>'
        f'<div id="details"></div><div id="graph">{graph}</div></main><script>{SCRIPT}</script></html>\n'
    )


def _render_box(box: Box, parent_seconds: float, total_seconds: float, depth: int) -> str:
    children = "".join(
        _render_box(child, box.seconds, total_seconds, depth + 1)
        for child in sorted(box.children.values(), key=lambda child: -child.seconds)
        if child.seconds >= MIN_SHARE * total_seconds
    )
    kind = "process" if depth < 2 else "actor" if depth == 2 else "function"
    width = int(box.seconds / parent_seconds * 1e5) / 1e3  # Rounded down, so that the children never wrap.
    hue = 8 + zlib.crc32(box.location.partition(":")[0].encode()) % 45
    location = f" ({box.location})" if box.location else ""
    title = f"{box.name}{location}: {box.seconds * 1000:,.0f} ms, {box.seconds / total_seconds:.1%}"
    return (
        f'<div class="{kind}" style="width:{width}%;--hue:{hue}">'
        f'<button title="{escape(title)}">{escape(box.name)}</button>{children}</div>'
    )
