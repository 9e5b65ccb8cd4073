// Both pages open in Firefox, and their controls work. `.ci/full firefox` runs this file with SIM_FIREFOX.
// It uses Puppeteer, because Playwright drives only its own build of Firefox.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { launch } from "puppeteer-core";
import { report, withServer } from "./sim.js";

/** @typedef {import("puppeteer-core").Page} Tab */

const browser = await launch({ browser: "firefox", executablePath: process.env.SIM_FIREFOX });

after(() => browser.close());

/**
 * Opens a page for `use`. Fails if the console has a message.
 * @param {string} address
 * @param {(tab: Tab) => Promise<void>} use
 */
async function visit(address, use) {
  const tab = await browser.newPage();
  /** @type {string[]} */
  const problems = [];
  tab.on("console", (message) => problems.push(message.text()));
  tab.on("pageerror", (error) => problems.push(String(error)));
  try {
    await tab.setViewport({ width: 1440, height: 900 });
    await tab.goto(address);
    await use(tab);
  } finally {
    await tab.close();
    assert.deepEqual(problems, []);
  }
}

/** @param {Tab} tab @param {string} selector @param {string} text */
function shows(tab, selector, text) {
  const has = (/** @type {string} */ where, /** @type {string} */ words) =>
    document.querySelector(where)?.textContent.includes(words);
  return tab.waitForFunction(has, {}, selector, text);
}

/** @param {Tab} tab @param {string} label */
async function act(tab, label) {
  await tab.locator(`button::-p-text("${label}")`).click();
  await tab.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))));
  await tab.waitForSelector(".controls[aria-busy=false]");
}

test("a saved page shows causes, and Back returns to the answer", () =>
  visit(report(0, "run", "node-failure"), async (tab) => {
    await shows(tab, ".chain", "power loss of worker-3");
    await tab.keyboard.type("/worker-1\n");
    await shows(tab, ".inspector h2", "worker-1");
    await tab.evaluate(() => history.back());
    await shows(tab, ".chain", "power loss of worker-3");
  }));

test("the live page injects a fault, and rewinds after a question", () =>
  withServer([], (address) =>
    visit(address, async (tab) => {
      await act(tab, "Deploy a sample app");
      await act(tab, "+1 min");
      await act(tab, "Power off worker-3");
      await shows(tab, ".answer", "lacks 2 of 6 pods");
      await act(tab, "Reset");
      await act(tab, "Yes: Reset");
      await shows(tab, ".answer", "the cluster has no pods");
    }),
  ));
