"""Chromium for the tests of the console."""

import base64
import hashlib
import json
import os
import pathlib
import subprocess
import time

import node
from https_client import HttpsCase
from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys

# The least contrast that WCAG's level AA asks for.
CONTRAST = 4.5

# The texts whose contrast is too small, as in "quiet words: 3.1".
POOR_CONTRASTS = """
const parse = (color) => (color.match(/[\\d.]+/g) || []).map(Number);
const light = (color) => {
  const [r, g, b] = color.slice(0, 3).map((part) => {
    part /= 255;
    return part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4;
  });
  return 0.2126 * r + 0.7152 * g + 0.0722 * b;
};
const over = (top, below) => {
  const share = top[3] ?? 1;
  return [0, 1, 2].map((i) => top[i] * share + below[i] * (1 - share));
};
const ground = (element) => {
  if (!element) return [255, 255, 255];
  const color = parse(getComputedStyle(element).backgroundColor);
  return color[3] === undefined ? color : over(color, ground(element.parentElement));
};
const poor = new Set();
for (const element of document.querySelectorAll('body *')) {
  const text = [...element.childNodes].filter((child) => child.nodeType === 3 && child.data.trim())
    .map((child) => child.data).join(' ');
  if (!text || !element.checkVisibility() || element.closest('noscript, .skip')) continue;
  const style = getComputedStyle(element);
  const [a, b] = [light(parse(element.closest('svg') ? style.fill : style.color)), light(ground(element))];
  const contrast = (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
  if (contrast < arguments[0]) poor.add(`${text.trim().slice(0, 40)}: ${contrast.toFixed(1)}`);
}
return [...poor];
"""

# The page's width, and the texts of the tables that do not fit into their sections.
OVERFLOW = """
const cut = [...document.querySelectorAll('.wide')].filter((each) => each.scrollWidth > each.clientWidth + 1);
return [document.documentElement.scrollWidth, cut.map((each) => each.textContent.slice(0, 60))];
"""

# Whether one of the elements has the text, and lies in the window with nothing on top of it.
IN_VIEW = """
return [...document.querySelectorAll(arguments[0])].some((each) => {
  const {left, top, height} = each.getBoundingClientRect();
  const onTop = document.elementFromPoint(left + 2, top + Math.min(height / 2, 10));
  return each.textContent.includes(arguments[1]) && each.contains(onTop);
});
"""


class BrowserCase(node.NodeTest):
    def start_browser(self, *flags):
        options = webdriver.ChromeOptions()
        profile = "--user-data-dir=" + os.path.join(self.directory, "chromium")
        usual = "--headless=new --no-sandbox --disable-gpu --disable-dev-shm-usage --window-size=1280,900".split()
        for flag in (*usual, profile, *flags):
            options.add_argument(flag)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL", "performance": "ALL"})
        self.browser = webdriver.Chrome(service=Service("/usr/bin/chromedriver"), options=options)
        self.addCleanup(self.browser.quit)

    def open(self, address):
        self.browser.get(self.page + "#" + address)
        self.find("#main > #" + address.split("/")[0])

    def find(self, css, text=""):
        """The first element that is shown there and has this text."""

        def look():
            time.sleep(0.02)  # the browser needs the processor too
            try:
                found = self.browser.find_elements(By.CSS_SELECTOR, css)
                return next((each for each in found if each.is_displayed() and text in each.text), None)
            except StaleElementReferenceException:  # the page was drawn anew meanwhile
                return None

        return node.wait_until(f"{css} with '{text}' on the page", look)

    def texts(self, css):
        script = "return [...document.querySelectorAll(arguments[0])].map((each) => each.textContent)"
        return tuple(self.browser.execute_script(script, css))

    def await_texts(self, css, *texts):
        node.wait_until(f"{css} is {texts}", lambda: self.texts(css) == texts)

    def await_in_view(self, css: str, text: str) -> None:
        node.wait_until(f"{css} with '{text}' is in view", lambda: self.browser.execute_script(IN_VIEW, css, text))

    def await_field(self, css: str, text: str) -> None:
        script = "return document.querySelector(arguments[0])?.value"
        node.wait_until(f"{css} has '{text}'", lambda: self.browser.execute_script(script, css) == text)

    def double_click(self, css: str, text: str = "") -> None:
        """The second click comes 150 ms later, and hits whatever is under the pointer by then."""
        ActionChains(self.browser).move_to_element(self.find(css, text)).click().pause(0.15).click().perform()

    def download(self, button: str, name: str) -> bytes:
        self.browser.execute_cdp_cmd("Page.setDownloadBehavior", {"behavior": "allow", "downloadPath": self.directory})
        self.find(button, "Download").click()
        saved = pathlib.Path(self.directory, name)
        return node.wait_until(name + " is saved", lambda: saved.exists() and saved.read_bytes())

    def set_theme(self, theme):
        features = [{"name": "prefers-color-scheme", "value": theme}]
        self.browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": features})
        self.find("#theme", "Dark" if theme == "light" else "Light")

    def set_size(self, width, height=780):
        metrics = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 500}
        self.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", metrics)
        self.browser.execute_async_script("requestAnimationFrame(() => requestAnimationFrame(arguments[0]))")

    def assert_nothing_is_cut_off(self, width):
        page_width, tables = self.browser.execute_script(OVERFLOW)
        self.assertLessEqual(page_width, width, self.browser.current_url)
        self.assertEqual(tables, [], self.browser.current_url)

    def assert_no_complaints(self):
        """The browser has logged no error, and has asked nobody but our node."""
        self.assertEqual([each["message"] for each in self.browser.get_log("browser") if each["level"] == "SEVERE"], [])
        for entry in self.browser.get_log("performance"):
            message = json.loads(entry["message"])["message"]
            if message["method"] == "Network.requestWillBeSent":
                url = message["params"]["request"]["url"]
                self.assertTrue(url.startswith((self.page, "data:", "chrome:", "about:")), url)

    def keep_picture(self, page, variant, directory=None):
        directory = directory or os.environ.get("TEST_UNDECLARED_OUTPUTS_DIR")
        if directory:
            self.browser.save_screenshot(os.path.join(directory, f"{page}-{variant}.png"))


class LoginCase(BrowserCase, HttpsCase):
    """A node that requires TLS, and a browser that has not logged in yet."""

    def setUp(self):
        super().setUp()
        self.start()
        # Chromium trusts this one key, which spares it a certificate store.
        export = ["openssl", "pkey", "-in", self.cert_file("n1.key"), "-pubout", "-outform", "der"]
        public_key = subprocess.run(export, capture_output=True, check=True).stdout
        digest = base64.b64encode(hashlib.sha256(public_key).digest()).decode()
        self.start_browser("--ignore-certificate-errors-spki-list=" + digest)
        self.page = self.url + "/"

    def log_in(self, token):
        field = self.find("#token")
        field.clear()
        field.send_keys(token, Keys.ENTER)
