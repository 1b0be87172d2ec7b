// Makes reports from recorded runs, and opens them in Chromium. They are left in _artifacts/report_page/.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { gunzipSync } from "node:zlib";
import { chromium } from "playwright-core";

/** @typedef {import("playwright-core").Page} Page */
/** @typedef {{directory: string, url: string, summary: string}} Report */

const JOINDER = process.env.JOINDER_BIN ?? `target/${shell("rustc --print host-tuple")}/debug/joinder`;

export const browser = await chromium.launch({
  executablePath: shell("command -v chromium"),
  args: ["--host-resolver-rules=MAP * ~NOTFOUND"],
});

/** @param {string} command */
function shell(command) {
  return execFileSync("sh", ["-c", command], { encoding: "utf8" }).trim();
}

/** @param {string} record Below tests/data, such as `runs/join-staged`. */
export function readRecord(record) {
  return gunzipSync(readFileSync(`tests/data/${record}.jsonl.gz`)).toString();
}

/** @param {string} name @param {string} events @param {string[]} logs Files next to the record. @returns {Report} */
export function makeReport(name, events = readRecord(name), logs = []) {
  const directory = resolve("_artifacts/report_page", name);
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  writeFileSync(`${directory}/events.jsonl`, events);
  for (const log of logs) writeFileSync(`${directory}/${log}`, "a line of the log");

  const { status, stdout, stderr, error } = spawnSync(JOINDER, ["report", directory], { encoding: "utf8" });
  assert.equal(status, 0, error ?? stderr);
  return { directory, url: pathToFileURL(stdout.trim()).href, summary: stderr };
}

/** Returns what the page logs, throws or tries to load from now on. @param {Page} page */
export function recordNoise(page) {
  /** @type {string[]} */
  const noise = [];
  page.on("console", (message) => noise.push(message.text()));
  page.on("pageerror", (error) => noise.push(error.message));
  page.on("request", (request) => request.isNavigationRequest() || noise.push(request.url()));
  return noise;
}

/** Opens the report for `use`, and asserts that it has stayed quiet.
 * @param {Report} report
 * @param {import("playwright-core").BrowserContextOptions} options
 * @param {(page: Page) => Promise<unknown>} use */
export async function withPage(report, options, use) {
  const page = await browser.newPage(options);
  try {
    const noise = recordNoise(page);
    await page.goto(report.url);
    await use(page);
    assert.deepEqual(noise, []);
  } finally {
    await page.close();
  }
}

/** The start and the end of what the timeline shows. @param {Page} page */
export async function readView(page) {
  const text = await page.locator("output").innerText();
  return text.split(" to ").map(Number.parseFloat);
}

/** The visible rows of the list of events. @param {Page} page */
export function readEvents(page) {
  return page.locator(".events tbody tr:not([hidden])").evaluateAll((rows) =>
    rows.map((row) => {
      const [start, end, took, lane, text] = [...row.children].map((cell) => cell.textContent);
      return { start: Number.parseFloat(start), end: Number.parseFloat(end || start), took, lane, text };
    }),
  );
}

/** @param {import("playwright-core").Locator} locator */
export async function boxOf(locator) {
  const box = await locator.first().boundingBox();
  assert.ok(box, `${locator} is not shown`);
  return box;
}

/** Drags over a part of the track, with a finger if the page has a touch screen.
 * @param {Page} page @param {string} track A selector. @param {number} from From 0 to 1. @param {number} to */
export async function drag(page, track, from, to) {
  const locator = page.locator(track).first();
  await locator.evaluate((element) => element.scrollIntoView({ block: "center" }));
  const box = await boxOf(locator);
  const points = [from, (from + to) / 2, to].map((part) => ({ x: box.x + part * box.width, y: box.y + 8 }));

  if (await page.evaluate(() => navigator.maxTouchPoints > 0)) {
    const session = await page.context().newCDPSession(page);
    for (const [index, point] of points.entries()) {
      await session.send("Input.dispatchTouchEvent", {
        type: index ? "touchMove" : "touchStart",
        touchPoints: [point],
      });
    }
    await session.send("Input.dispatchTouchEvent", { type: "touchEnd", touchPoints: [] });
  } else {
    for (const [index, { x, y }] of points.entries()) {
      await page.mouse.move(x, y);
      if (index === 0) await page.mouse.down();
    }
    await page.mouse.up();
  }
}

/** Runs in the page: follows each link, and returns those whose target cannot be seen afterwards.
 * @param {HTMLAnchorElement[]} links */
export async function findDeadLinks(links) {
  const dead = [];
  for (const link of links) {
    // The bar or the row that has the link is in view, or it could not be clicked.
    if (link.closest(".timeline, .events"))
      document.querySelector("button[value='0']")?.dispatchEvent(new Event("click"));
    if (link.hash !== location.hash) {
      link.click();
      await new Promise((resolve) => addEventListener("hashchange", resolve, { once: true }));
    }

    const target = document.getElementById(link.hash.slice(1));
    const { x, y, width, height } = target?.getBoundingClientRect() ?? new DOMRect();
    const onTop = document.elementFromPoint(x + width / 2, y + Math.min(height / 2, 10));
    if (!target?.contains(onTop)) dead.push(`${link.hash} ${link.textContent}`);
  }
  return dead;
}

/** Runs in the page: the bars whose text has less contrast than WCAG asks for. */
export function findFaintBars() {
  /** @param {string} colour */
  const luminance = (colour) => {
    const [red, green, blue] = (colour.match(/\d+/g) ?? []).map(
      (part) => ((Number(part) / 255 + 0.055) / 1.055) ** 2.4,
    );
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue + 0.05;
  };
  const bars = [...document.querySelectorAll(".track a:not(:empty)")].filter((bar) => {
    const { color, backgroundColor } = getComputedStyle(bar);
    const ratio = luminance(color) / luminance(backgroundColor);
    return Math.max(ratio, 1 / ratio) < 4.5;
  });
  return bars.map((bar) => bar.className);
}
