"""Turns the folder ``examples`` into pages of the site: one for each file, and a list for each folder."""

import re
import shutil
from collections.abc import Callable
from pathlib import Path

README = "README.md"
LANGUAGES = {".py": "python", ".yaml": "yaml", ".toml": "toml", ".json": "json", ".html": "html", ".ini": "ini"}
UNSEARCHED = "---\nsearch: {exclude: true}\n---\n\n"
FIRST_SENTENCE = re.compile(r'(?:"""|# )(.+?[.:])(?:\s|""")', re.DOTALL)


def locate_page(example: Path) -> Path:
    """The path of the page that shows a file or a folder, relative to the same root as ``example``."""
    if example.name == README:
        return example.with_name("index.md")
    return example / "index.md" if example.is_dir() else example.with_name(f"{example.name}.md")


def write_pages(folder: Path, root: Path, docs: Path, read_page: Callable[[Path], str]) -> None:
    """Write the pages for ``folder`` and its subfolders, and copy each file so that readers can download it.

    A folder's README, as ``read_page`` returns it, introduces the list of the folder's files.
    """
    (docs / folder.relative_to(root)).mkdir()
    lines = [read_page(folder / README) if (folder / README).exists() else f"# {folder.relative_to(root)}", ""]
    for path in sorted(folder.iterdir(), key=lambda path: (path.is_dir(), path.name)):
        if path.name.startswith((".", "__pycache__")) or path.name in (README, "podium-explore"):
            continue
        link = locate_page(path).relative_to(folder)
        if path.is_dir():
            write_pages(path, root, docs, read_page)
            lines.append(f"- [{path.name}/]({link})")
            continue
        text = path.read_text(encoding="utf-8")
        shutil.copy(path, docs / path.relative_to(root))
        (docs / locate_page(path).relative_to(root)).write_text(
            f"{UNSEARCHED}# {path.relative_to(root)}\n\n"
            f'<a href="{path.name}" download>Download</a> · [Other files of this folder](index.md)\n\n'
            f"````{LANGUAGES.get(path.suffix, 'text')}\n{text}\n````\n",
            encoding="utf-8",
        )
        summary = FIRST_SENTENCE.match(text)
        lines.append(f"- [{path.name}]({link})" + (f": {' '.join(summary[1].split())[:-1]}." if summary else ""))
    (docs / locate_page(folder).relative_to(root)).write_text("\n".join(lines), encoding="utf-8")
