"""Headless Chromium, driven by chromedriver through W3C WebDriver."""

import base64
import json
import shutil
import subprocess
import urllib.error
import urllib.request

from kvcluster import HOST, PATIENCE_S, wait_until
from ports import free_ports

ARGUMENTS = [
    "--headless",
    "--no-sandbox",  # tests also run as root
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--disable-component-update",
    "--hide-scrollbars",
    "--no-proxy-server",
    # Names of *.test lead to loopback, and no other name leads anywhere.
    f"--host-resolver-rules=MAP *.test {HOST}, MAP * ~NOTFOUND, EXCLUDE {HOST}",
]


def is_installed():
    return shutil.which("chromedriver") and shutil.which("chromium")


class Browser:
    def __enter__(self):
        (port,) = free_ports(1)
        self.url = f"http://{HOST}:{port}"
        self.driver = subprocess.Popen(["chromedriver", f"--port={port}", "--silent"])
        try:
            wait_until(self._listens, "chromedriver listens")
            wanted = {
                "goog:chromeOptions": {"binary": shutil.which("chromium"), "args": ARGUMENTS},
                "goog:loggingPrefs": {"browser": "ALL"},
            }
            session = self._call("/session", {"capabilities": {"alwaysMatch": wanted}})
        except BaseException:
            self._end_driver()
            raise
        self.url += f"/session/{session['sessionId']}"
        return self

    def __exit__(self, *_):
        try:
            self._call("", method="DELETE")
        finally:
            self._end_driver()

    def _end_driver(self):
        self.driver.terminate()
        self.driver.wait()

    def _listens(self):
        try:
            return self._call("/status")
        except OSError:
            return False

    def _call(self, path, body=None, method=None):
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, data, method=method)
        try:
            with urllib.request.urlopen(request, timeout=4 * PATIENCE_S) as answer:
                return json.load(answer)["value"]
        except urllib.error.HTTPError as error:
            raise AssertionError(json.load(error)["value"]["message"]) from None

    def _devtools(self, command, **parameters):
        return self._call("/goog/cdp/execute", {"cmd": command, "params": parameters})

    def _find(self, using, value):
        found = wait_until(lambda: self._call("/elements", {"using": using, "value": value}), value)
        return "/element/" + next(iter(found[0].values()))

    def open(self, url):
        """Loads the page again, also if only the fragment differs."""
        self._call("/url", {"url": "about:blank"})
        self._call("/url", {"url": url})

    def run(self, script, *arguments):
        """Returns what the body of this function returns."""
        return self._call("/execute/sync", {"script": script, "args": arguments})

    def texts(self, selector):
        script = "return [...document.querySelectorAll(arguments[0])].map(node => node.innerText)"
        return self.run(script, selector)

    def wait_for(self, selector, text):
        """Waits until an element has the text in it."""
        wait_until(lambda: any(text in it for it in self.texts(selector)), f"{text} in {selector}")

    def click(self, text):
        """Clicks the first button or link that has a part with exactly this text."""
        path = f"//*[self::button or self::a][.//text()='{text}']"
        self._call(self._find("xpath", path) + "/click", {})

    def press(self, selector):
        """Clicks the first element that the selector finds."""
        self._call(self._find("css selector", selector) + "/click", {})

    def fill(self, selector, text):
        """Replaces the text of a field."""
        field = self._find("css selector", selector)
        self._call(field + "/clear", {})
        self._call(field + "/value", {"text": text})

    def choose(self, option):
        self._call(self._find("xpath", f"//option[text()='{option}']") + "/click", {})

    def append(self, selector, text):
        """Types at the end of a field."""
        # Control and End, then all keys are released.
        self._call(self._find("css selector", selector) + "/value",
                   {"text": "\ue009\ue010\ue000" + text})

    def enter(self, selector, text):
        """Types into a field, and presses Enter."""
        self.fill(selector, text + "\ue007")

    def errors(self):
        """Returns those of scripts and of the policy since the last call."""
        entries = self._call("/se/log", {"type": "browser"})
        severe = [entry for entry in entries if entry["level"] == "SEVERE"]
        return [entry["message"] for entry in severe if entry["source"] != "network"]

    def look(self, width, height, scheme="light", scale=1):
        self._devtools("Emulation.setDeviceMetricsOverride", width=width, height=height,
                       deviceScaleFactor=scale, mobile=False)
        self._devtools("Emulation.setEmulatedMedia",
                       features=[{"name": "prefers-color-scheme", "value": scheme}])

    def screenshot(self):
        """Returns a PNG."""
        return base64.b64decode(self._call("/screenshot"))
