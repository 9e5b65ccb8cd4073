// Starts a browser for the tests. SIM_CHROMIUM names the program.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after } from "node:test";
import { chromium } from "playwright-core";

/** @typedef {import("playwright-core").Page} Tab */

const executablePath = process.env.SIM_CHROMIUM ?? execFileSync("which", ["chromium"], { encoding: "utf8" }).trim();
const browser = await chromium.launch({ executablePath, args: ["--disable-gpu"] });

after(() => browser.close());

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
