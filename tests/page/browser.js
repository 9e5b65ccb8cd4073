// Starts `sim` and a browser for the tests. SIM and SIM_CHROMIUM name the programs. SIM_FIREFOX chooses Firefox.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { chromium, firefox } from "playwright-core";

/** @typedef {import("playwright-core").Page} Tab */

export const repository = fileURLToPath(new URL("../..", import.meta.url));
export const program = process.env.SIM ?? join(repository, "target/release/sim");
const scratch = mkdtempSync(join(tmpdir(), "sim-page-"));
const browser = await launch();

function launch() {
  const { SIM_FIREFOX, SIM_CHROMIUM } = process.env;
  if (SIM_FIREFOX) return firefox.launch({ channel: "moz-firefox", executablePath: SIM_FIREFOX });
  const executablePath = SIM_CHROMIUM ?? execFileSync("which", ["chromium"], { encoding: "utf8" }).trim();
  return chromium.launch({ executablePath, args: ["--disable-gpu"] });
}

after(async () => {
  await browser.close();
  rmSync(scratch, { recursive: true });
});

export const newFolder = () => mkdtempSync(join(scratch, "run-"));

/**
 * Returns what `sim` prints.
 * @param {number} status The exit status that it must have.
 * @param {string[]} words
 */
export function sim(status, ...words) {
  const result = spawnSync(program, words, { cwd: repository, encoding: "utf8" });
  assert.equal(result.status, status, result.stderr);
  return result;
}

/**
 * Returns the address of the page whose path `sim` prints.
 * @param {number} status
 * @param {string[]} words
 */
export function report(status, ...words) {
  const path = sim(status, ...words, "--out", join(newFolder(), "out.html")).stdout.match(/^page: (.*) \(/m)?.[1];
  assert(path);
  return pathToFileURL(path).href;
}

/**
 * Opens a page for `use`. Fails if the console has a message, or if a request goes anywhere else.
 * @param {string} address
 * @param {(tab: Tab) => Promise<unknown>} use
 * @param {import("playwright-core").BrowserContextOptions} options
 */
export async function visit(address, use, options = {}) {
  const tab = await browser.newPage({ viewport: { width: 1440, height: 900 }, ...options });
  tab.setDefaultTimeout(Number(process.env.SIM_PATIENCE ?? 30_000));
  const own = address.startsWith("file:") ? new URL(".", address).href : `${new URL(address).origin}/`;
  /** @type {string[]} */
  const problems = [];
  tab.on("console", (message) => problems.push(message.text()));
  tab.on("pageerror", (error) => problems.push(String(error.stack)));
  tab.on("request", (request) => {
    if (![own, "data:", "blob:"].some((start) => request.url().startsWith(start))) problems.push(request.url());
  });
  try {
    await tab.goto(address);
    await tab.locator(".answer").waitFor();
    await use(tab);
  } finally {
    await tab.close();
    assert.deepEqual(problems, []);
  }
}

/**
 * Waits until a visible element has a text.
 * @param {Tab} tab
 * @param {string} selector
 * @param {string | RegExp} hasText
 */
export const shows = (tab, selector, hasText) => tab.locator(selector, { hasText }).first().waitFor();

/** @param {Tab} tab @param {string | RegExp} name */
export const button = (tab, name) => tab.getByRole("button", { name, exact: true }).first();

/**
 * Selects the first result of a search, by keyboard.
 * @param {Tab} tab
 * @param {string} query
 */
export async function find(tab, query) {
  await tab.keyboard.type(`/${query}\n`);
  await tab.locator(".panel:focus").waitFor();
}
