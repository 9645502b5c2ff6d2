"""Firefox, driven through geckodriver. Playwright needs a patched Firefox, or commands that Firefox ESR lacks."""

import json
import re
import shutil
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import ProxyHandler, Request, build_opener

from tests.e2e.binaries import skip_unavailable
from tests.support.polling import block_until

ENTER, SELECT_ALL, END_OF_TEXT = "\ue007", "\ue009a", "\ue009\ue010"
"""WebDriver's codes of keys."""
WAIT_SECONDS = 60
NOT_READY_ERRORS = ("no such element", "stale element reference", "element not interactable")


class Firefox:
    """A WebDriver session. Elements are given by XPath, and each action waits for its element."""

    def __init__(self, url, executable):
        self._url = f"{url}/session"
        options = {"binary": executable, "args": ["-headless", "-width=1280"], "prefs": {"network.dns.disabled": True}}
        capabilities = {"acceptInsecureCerts": True, "moz:firefoxOptions": options}
        self._url += "/" + self.send("", {"capabilities": {"alwaysMatch": capabilities}})["sessionId"]

    def send(self, path, body=None, method="POST"):
        """Raises LookupError if an element is not ready."""
        data = json.dumps(body or {}).encode() if method == "POST" else None
        request = Request(self._url + path, data, {"Content-Type": "application/json"}, method=method)
        try:
            with build_opener(ProxyHandler({})).open(request, timeout=2 * WAIT_SECONDS) as response:
                return json.load(response)["value"]
        except HTTPError as error:
            with error:
                failure = json.load(error)["value"]
            raise (LookupError if failure["error"] in NOT_READY_ERRORS else RuntimeError)(failure["message"]) from None

    def open(self, url):
        self.send("/url", {"url": url})

    def click(self, xpath):
        self._act(xpath, "/click")

    def press_button(self, name):
        self.click(f"//button[normalize-space()='{name}' and not(@disabled)]")

    def type(self, xpath, *texts):
        """A modifier key stays pressed until the end of its text."""
        for text in texts:
            self._act(xpath, "/value", {"text": text})

    def wait_for_text(self, text, within="//main"):
        self._act(f"{within}[contains(., '{text}')]", "/name", method="GET")

    def _act(self, xpath, command, body=None, method="POST"):
        def attempt():
            (element,) = self.send("/element", {"using": "xpath", "value": xpath}).values()
            self.send(f"/element/{element}{command}", body, method)
            return True

        try:
            block_until(attempt, timeout_seconds=WAIT_SECONDS, description=xpath, retry_on=LookupError)
        except AssertionError as error:
            error.add_note(self.send("/execute/sync", {"script": "return document.body.innerText", "args": []}))
            raise


@contextmanager
def launch_firefox():
    executable = shutil.which("firefox-esr")
    if not (executable and shutil.which("geckodriver")):
        skip_unavailable("needs firefox-esr and geckodriver")
    with tempfile.TemporaryDirectory() as home, Path(home, "log").open("w") as log:
        command = ["env", f"HOME={home}", "geckodriver", "--port=0", "--websocket-port=0", f"--profile-root={home}"]
        with subprocess.Popen(command, stdout=log, stderr=log) as driver:
            try:
                listening = block_until(lambda: re.search(r"Listening on (\S+)\n", Path(log.name).read_text()))
                firefox = Firefox(f"http://{listening[1]}", str(Path(executable).resolve()))
                try:
                    yield firefox
                finally:
                    firefox.send("", method="DELETE")
            finally:
                driver.terminate()
