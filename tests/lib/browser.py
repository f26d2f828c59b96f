"""Drives the console in Chromium, and records what must never happen in a page."""

import contextlib
import os
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

from playwright.sync_api import Browser, ConsoleMessage, Locator, Page, Request, Route, ViewportSize, expect, sync_playwright

from broker import ROOT
from checks import require

AXE = ROOT / "crates/console/web/node_modules/axe-core/axe.min.js"
FLAGS = ["--disable-gpu", "--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync"]
# Screenshots get smooth text without coloured edges.
FLAGS += ["--disable-lcd-text", "--font-render-hinting=none"]
TIMEOUT_MS = 60_000
DESKTOP: ViewportSize = {"width": 1440, "height": 900}
PHONE: ViewportSize = {"width": 390, "height": 844}
# What a browser leaves of a screen of 1366 by 768.
LAPTOP: ViewportSize = {"width": 1366, "height": 625}
# Only a dialog's body may scroll, and only downwards.
OVERFLOWS = """[...document.querySelectorAll("dialog[open], dialog > header, dialog footer")].some((it) => {
    const { top, bottom } = it.getBoundingClientRect();
    return top < 0 || bottom > innerHeight || it.scrollHeight > it.clientHeight + 1 || it.scrollWidth > it.clientWidth;
})"""
FINDINGS = """async (options) => (await axe.run({ ...options, resultTypes: ["violations"], preload: false })).violations
    .flatMap((rule) => rule.nodes.map((node) => `${rule.id}: ${node.html} ${node.failureSummary}`))"""


@contextlib.contextmanager
def chromium() -> Iterator[Browser]:
    program = shutil.which("chromium")
    require(program and AXE.exists(), "chromium or axe-core is missing: run tests/install.sh")
    expect.set_options(timeout=TIMEOUT_MS)
    with sync_playwright() as playwright, playwright.chromium.launch(executable_path=program, args=FLAGS) as browser:
        yield browser


@contextlib.contextmanager
def open_tab(browser: Browser, address: str, scale: float = 1) -> Iterator[Tab]:
    """Opens a tab with its own cookies. Its time zone is not UTC, so that a local time would show."""
    with browser.new_context(viewport=DESKTOP, timezone_id="Asia/Kolkata", device_scale_factor=scale) as context:
        context.set_default_timeout(TIMEOUT_MS)
        tab = Tab(context.new_page(), address)
        yield tab
        require(not tab.problems, "\n".join(tab.problems))


class Tab:
    """Finds elements by role and name, as a user of a screen reader does."""

    def __init__(self, page: Page, address: str) -> None:
        self.page, self.origin = page, f"http://{address}/"
        self.dialog = page.get_by_role("dialog")
        self.problems: list[str] = []
        self.requests: list[str] = []
        # Chromium logs each failed request as an error. A test lists those that it causes, such as "status of 409".
        self.expected_failures: list[str] = []
        page.on("pageerror", lambda error: self.problems.append(f"uncaught: {error.stack}"))
        page.on("console", self._check_message)
        page.on("request", self._check_request)
        if os.environ.get("STRANDLINE_CONSOLE_DIST"):
            page.route(re.compile(rf"^{re.escape(self.origin)}(assets/.*)?$"), self._serve_build)

    def go(self, route: str) -> None:
        self.page.goto(f"{self.origin}#/{route}")

    def button(self, name: str) -> Locator:
        return self.page.get_by_role("button", name=name, exact=True)

    def link(self, name: str) -> Locator:
        return self.page.get_by_role("link", name=name, exact=True)

    def field(self, label: str) -> Locator:
        return self.page.get_by_label(label, exact=True).and_(self.page.locator("input, select, textarea"))

    def card(self, title: str) -> Locator:
        return self.page.get_by_role("region", name=title, exact=True)

    def rows(self, table: str, text: str | None = None) -> Locator:
        return self.page.locator(f"table[aria-label='{table}'] tbody tr", has_text=text)

    def column(self, table: str, number: int) -> Locator:
        """The first column is 1."""
        return self.rows(table).locator(f"td:nth-child({number})")

    def figure(self, label: str) -> Locator:
        return self.page.locator(f"dt:text-is('{label}') + dd")

    def shows(self, text: str) -> None:
        expect(self.page.locator("body")).to_contain_text(text)

    def audit(self, name: str) -> None:
        """Checks the loaded screen with axe in both themes, and at the width of a phone."""
        page = self.page
        expect(page.locator("[aria-busy=true]")).to_have_count(0)
        if not page.evaluate("'axe' in window"):
            page.evaluate(AXE.read_text())
        # The themes differ only in their colours.
        for is_dark, options in ((True, {"runOnly": ["color-contrast", "link-in-text-block"]}), (False, {})):
            page.emulate_media(color_scheme="dark" if is_dark else "light")
            theme = "dark" if is_dark else "light"
            expect(page.locator("html")).to_have_css("color-scheme", theme)
            self.problems += [f"{name}, {theme}: {each}" for each in page.evaluate(FINDINGS, options)]
            self._save(f"{name}-{theme}")
        page.set_viewport_size(LAPTOP)
        if page.evaluate(OVERFLOWS):
            self.problems.append(f"the dialog of {name} does not fit a laptop")
        self._save(f"{name}-laptop")
        page.set_viewport_size(PHONE)
        if page.evaluate("document.documentElement.scrollWidth > innerWidth"):
            self.problems.append(f"{name} is wider than a phone")
        self._save(f"{name}-narrow")
        page.set_viewport_size(DESKTOP)

    def _save(self, name: str) -> None:
        if folder := os.environ.get("STRANDLINE_SCREENSHOTS"):
            self.page.screenshot(path=Path(folder, f"{name}.png"), caret="initial")

    def _check_message(self, message: ConsoleMessage) -> None:
        text = message.text
        is_expected = text.startswith("Failed to load resource") and any(each in text for each in self.expected_failures)
        if message.type == "error" and not is_expected:
            self.problems.append(f"console: {text} at {message.location['url']}")

    def _check_request(self, request: Request) -> None:
        self.requests.append(request.url)
        if not request.url.removeprefix("blob:").startswith((self.origin, "data:")):
            self.problems.append(f"a request to another host: {request.url}")

    def _serve_build(self, route: Route) -> None:
        """Keeps the broker's content security policy."""
        name = route.request.url.rpartition("/")[2] or "index.html"
        policy = {key: value for key, value in route.fetch().headers.items() if key == "content-security-policy"}
        route.fulfill(path=Path(os.environ["STRANDLINE_CONSOLE_DIST"], name), headers=policy)
