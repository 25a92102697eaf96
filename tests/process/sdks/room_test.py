"""clients/examples/room in Chromium: two players play on while their node and each worker are killed.

./run gate builds the browser SDK, and passes its path in ROOM_BUNDLE.
With TROUPE_SCREENSHOTS=DIR, the README's room.png is kept there.
"""

import os
import re
import signal
import subprocess
import sys

from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.common.keys import Keys

import claims
import node

MARKUP = "<img src=x>"
ARROWS = {Keys.LEFT: (-1, 0), Keys.RIGHT: (1, 0), Keys.UP: (0, -1), Keys.DOWN: (0, 1)}

# What a player sees, all at one moment.
VIEW = """
const all = (css) => [...document.querySelectorAll(css)];
const at = ({style}) => ['--x', '--y'].map((name) => Number(style.getPropertyValue(name)));
return {
  coin: at(document.querySelector('#coin')),
  places: Object.fromEntries(all('.player').map((each) => [each.textContent, at(each)])),
  scores: Object.fromEntries(all('#scores tr').map(({cells: [name, coins, steps]}) =>
      [name.textContent, [Number(coins.textContent), Number(steps.textContent)]])),
  log: all('#log li').map((each) => each.textContent),
  problem: document.querySelector('#problem').textContent,
};
"""


class Demo:
    """demo.py, as a user runs it."""

    def __init__(self, directory):
        self._output = os.path.join(directory, "demo.out")
        command = [sys.executable, "clients/examples/room/demo.py", node.NODE, os.environ["ROOM_BUNDLE"]]
        environment = node.clean_environment(PYTHONPATH=os.path.abspath("clients/python"), TMPDIR=directory)
        with open(self._output, "w") as output:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=output, stderr=output, text=True,
                                            env=environment)

    def output(self):
        return node.read_text(self._output)

    def await_line(self, pattern, after=0):
        def found():
            assert self.process.poll() is None, self.output()
            return re.search(pattern, self.output()[after:])

        return node.wait_until(f"the demo prints {pattern}", found, deadline=3 * node.DEADLINE)

    def pids(self, name):
        return [int(each) for each in re.findall(name + r" runs as process (\d+)", self.output())]

    def type(self, name, expected):
        after = len(self.output())
        print(name, file=self.process.stdin, flush=True)
        self.await_line(f"{name} {expected}", after)

    def end(self):
        self.process.stdin.close()
        try:
            return self.process.wait(node.DEADLINE)
        finally:
            self.process.terminate()


class Player:
    """A browser window."""

    def __init__(self, browser, url, name):
        browser.switch_to.new_window("window")
        browser.get(url)
        self._browser, self._window, self.name = browser, browser.current_window_handle, name

    @property
    def page(self):
        self._browser.switch_to.window(self._window)
        return self._browser

    def view(self):
        return self.page.execute_script(VIEW)

    def enter(self, form, text):
        field = self.page.find_element(By.CSS_SELECTOR, f"#{form} input")
        node.wait_until(f"{self.name} sees #{form}", field.is_displayed)
        field.send_keys(text, Keys.ENTER)

    def floor(self):
        """The elements of the cells that are no walls, by their coordinates."""
        return {(x, y): cell for x, y, cell in self.page.execute_script("""
            const columns = document.querySelector('#floor').style.getPropertyValue('--columns');
            return [...document.querySelectorAll('.cell')]
                .map((cell, i) => [i % columns, Math.floor(i / columns), cell])
                .filter(([, , cell]) => !cell.matches('.wall'));""")}


def distance(floor, start, goal):
    reached = {start}
    for steps in range(len(floor)):
        if goal in reached:
            return steps
        reached = {(x + dx, y + dy) for x, y in reached for dx, dy in ARROWS.values()} & floor.keys()
    raise AssertionError(f"no path from {start} to {goal}")


class RoomTest(node.NodeTest):
    def setUp(self):
        super().setUp()
        self.demo = Demo(self.directory)
        self.addCleanup(self.demo.end)
        url = self.demo.await_line(r"Play at (\S+) ")[1]
        options = webdriver.ChromeOptions()
        for flag in ("--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
                     "--user-data-dir=" + os.path.join(self.directory, "chromium")):
            options.add_argument(flag)
        browser = webdriver.Chrome(service=Service("/usr/bin/chromedriver"), options=options)
        self.addCleanup(browser.quit)
        self.players = [Player(browser, url, name) for name in ("Ada", "Grace")]
        # Coins and steps, as counted here.
        self.scores = {each.name: [0, 0] for each in self.players}

    def circumstances(self):
        return self.demo.output()

    def await_scores(self):
        for player in self.players:
            try:
                node.wait_until("the scores are right", lambda player=player: player.view()["scores"] == self.scores)
            except AssertionError:
                self.fail(f"expected {self.scores}, but {player.name} sees {player.view()}")
        first, second = (each.view() for each in self.players)
        self.assertEqual((first["coin"], first["places"]), (second["coin"], second["places"]))
        self.assertEqual((first["problem"], second["problem"]), ("", ""))

    def fetch_coin(self, player, kill=None):
        view, floor = player.view(), player.floor()
        coin = tuple(view["coin"])
        self.scores[player.name][0] += 1
        self.scores[player.name][1] += distance(floor, tuple(view["places"][player.name]), coin)
        floor[coin].click()
        self.finish_despite(kill)

    def step(self, player, kill=None):
        """Presses an arrow key. The victim is frozen first, so it dies with the move in flight."""
        view, floor = player.view(), player.floor()
        x, y = view["places"][player.name]
        key, cell = next((key, [x + dx, y + dy]) for key, (dx, dy) in ARROWS.items() if (x + dx, y + dy) in floor)
        self.scores[player.name][0] += cell == view["coin"]
        self.scores[player.name][1] += 1
        if kill:
            os.kill(self.demo.pids(kill)[-1], signal.SIGSTOP)
        webdriver.ActionChains(player.page).send_keys(key).perform()
        self.finish_despite(kill)
        self.assertEqual(player.view()["places"][player.name], cell)

    def finish_despite(self, victim):
        if victim:
            self.demo.type(victim, "was killed")
        self.await_scores()

    def await_log(self, line):
        for player in self.players:
            node.wait_until(f"{player.name} reads {line!r}", lambda player=player: line in player.view()["log"])

    def keep_picture(self, player):
        if directory := os.environ.get("TROUPE_SCREENSHOTS") or os.environ.get("TEST_UNDECLARED_OUTPUTS_DIR"):
            player.page.set_window_size(1100, 730)
            node.wait_until("nothing moves", lambda: not player.page.execute_script("return document.getAnimations()"))
            player.page.save_screenshot(os.path.join(directory, "room.png"))

    def test_play_goes_on_with_exact_scores_and_text_stays_text(self):
        ada, rival = self.players
        ada.enter("join", " ")
        node.wait_until("an empty name is refused", lambda: "1 to 16" in ada.view()["problem"])
        for player in self.players:
            player.enter("join", player.name)
        self.await_scores()
        self.fetch_coin(ada)
        self.step(rival)
        self.await_log("Ada got the coin")

        # Pages use the first node until it fails.
        self.step(ada, kill="n1")
        self.fetch_coin(rival)
        self.await_log("Some messages may be missing here.")
        rival.enter("chat", "Was that a node?")
        self.await_log("Grace Was that a node?")

        # Either worker may be running the room.
        self.step(rival, kill="w1")
        self.fetch_coin(ada)
        self.demo.type("w1", "runs")
        self.fetch_coin(rival, kill="w2")
        self.demo.type("n1", "runs")
        self.fetch_coin(ada)
        self.keep_picture(ada)

        rival.page.refresh()
        rival.enter("join", MARKUP)
        rival.enter("chat", MARKUP)
        self.scores[MARKUP] = [0, 0]
        self.await_scores()
        self.await_log(f"{MARKUP} {MARKUP}")
        self.assertEqual(ada.page.find_elements(By.TAG_NAME, "img"), [])

        self.assertEqual(self.demo.end(), 0)
        self.assertEqual([pid for pid in self.demo.pids(r"[nw]\d") if os.path.exists(f"/proc/{pid}")], [])


if __name__ == "__main__":
    claims.main()
