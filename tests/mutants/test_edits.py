"""Which bugs are possible, and which are drawn."""

import ast
import subprocess
from pathlib import Path

from tests.mutants.draw import draw_edits
from tests.mutants.edits import find_edits, read_changed_edits


def list_edits(source):
    return list(find_edits("a.py", ast.parse(source)).values())


def test_guards_filters_and_operands_are_edited():
    edits = list_edits("if TYPE_CHECKING: pass\nif a and b: [x for x in y if c or d]")
    assert {edit.condition: edit.forced for edit in edits} == {"a and b": False, "a": True, "b": True, "c or d": True}


def test_equal_conditions_have_distinct_ids_that_survive_a_move():
    source = "def f():\n if a: pass\n if a: pass"
    first, second = (edit.id for edit in list_edits(source))
    assert first != second
    assert [edit.id for edit in list_edits(f"def g():\n if a: pass\n{source}")][1:] == [first, second]


def test_the_seed_determines_the_draw():
    edits = list_edits("if a: pass\n" * 30)
    assert len(draw_edits(edits, 5, 1)) == 5
    assert set(draw_edits(edits, 5, 1)) == set(draw_edits(edits[::-1], 5, 1)) != set(draw_edits(edits, 5, 2))


def test_only_changed_lines_and_new_files_count_as_changed(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("old.py").write_text("if a: pass\nif deleted: pass\nif (b or\n c): pass\n")
    tree = subprocess.check_output("git init -q && git add . && git write-tree", shell=True, text=True).strip()
    Path("old.py").write_text("if a: pass\nif (b or\n changed): pass\n")
    Path("new.py").write_text("if new: pass\n")
    assert [edit.condition for edit in read_changed_edits(["old.py", "new.py"], tree)] == ["b or changed", "new"]
