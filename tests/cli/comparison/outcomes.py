"""Runs a command line, and reduces its outcome to what scripts depend on."""

import io
import json
import lzma
import os
import re
import shlex
import subprocess
from contextlib import chdir, redirect_stderr, redirect_stdout
from unittest.mock import patch

import yaml

from orchestrator.api.files.manifests import parse_documents
from orchestrator.cli.main import main
from tests.cli.comparison.sites import flatten, mask_text

RUN_SECONDS = 60
DATA_VERBS = ("get", "logs", "exec", "api-resources", "api-versions")
"""Scripts read the output of these verbs also without ``-o``."""
AGE = re.compile(r"(?<= )(\d+[smhdy])+(?= |$)", re.MULTILINE)


def build_environment(site):
    return {"KUBECONFIG": str(site.kubeconfig), "HOME": str(site.folder), "XDG_CACHE_HOME": str(site.folder)}


def run_in_process(site, words):
    """Run ``podium`` here, so that coverage and planted bugs see its code."""
    streams = [io.TextIOWrapper(io.BytesIO(), write_through=True) for _ in range(2)]
    environment = patch.dict(os.environ, build_environment(site))
    with chdir(site.work), environment, redirect_stdout(streams[0]), redirect_stderr(streams[1]):
        try:
            code = main(words)
        except SystemExit as ended:
            code = ended.code
    return code, *(stream.buffer.getvalue().decode() for stream in streams)


def run_program(program, site, words):
    environment = {**os.environ, **build_environment(site)}
    command = ["timeout", str(RUN_SECONDS), program, *words]  # A hang is an outcome too: the exit code 124.
    result = subprocess.run(command, cwd=site.work, env=environment, input="", capture_output=True, text=True)
    return result.returncode, result.stdout, result.stderr


def observe(run, site, line):
    """The outcome of a line, and its error messages. The site then has its original state again."""
    words = [word.replace("@/", f"{site.work}/") for word in shlex.split(line)]
    with site.around_command():
        code, output, errors = run(site, words)
    # Podium exits with 2 for a malformed line. Only for `diff` do 1 and 2 mean different things in kubectl.
    code = 1 if code == 2 and words[0] != "diff" else code
    return {"code": code, "output": read_output(words, output), "changes": site.take_changes()}, errors


def read_output(words, output):
    text = " ".join(words)
    form = match[1] if (match := re.search(r" -o ?(\w+)", text)) else ""
    if form in ("yaml", "json") and words[0] != "exec":
        try:
            return flatten([document for document in parse_documents(output) if document])
        except ValueError, yaml.YAMLError:
            return output
    if form.startswith(("jsonpath", "go")):  # Podium ends the output with a newline.
        return mask_text("".join(output.split()))
    if form or words[0] in DATA_VERBS or "--list" in words or text.startswith("create token"):
        rows = [" ".join(row.split()) for row in AGE.sub("AGE", mask_text(output)).splitlines()]
        rows = [row for row in rows if row != "No resources found"]  # Podium prints this to standard error.
        return sorted(rows) if "--list" in words or words[0] == "api-resources" else rows
    if words[0] == "auth":
        return re.findall("^yes|^no", output)
    return "dry run" in output


def read_recording(path):
    return [json.loads(text) for text in lzma.decompress(path.read_bytes()).splitlines()]
