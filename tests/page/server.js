// Starts `sim serve` for the tests of the live page.

import assert from "node:assert/strict";
import { button, visit } from "./browser.js";
import { withServer } from "./sim.js";

/** @typedef {import("./browser.js").Tab} Tab */
/**
 * The fields of the server's responses that the tests read.
 * @typedef {{ digest: string, rewinds: number, activeFaults: number, served: { lines: string[] } }} Reply
 * @typedef {(path: string, patch?: object) => Promise<Reply>} Api
 */

/**
 * Opens the page of a paused server.
 * @param {string[]} words
 * @param {(tab: Tab, api: Api, folder: string) => Promise<void>} use
 * @param {import("playwright-core").BrowserContextOptions} options
 */
export function serve(words, use, options = {}) {
  return withServer(words, async (address, folder) => {
    const token = decodeURIComponent(address.split("#token=")[1]);
    const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/merge-patch+json" };
    /** @type {Api} */
    const api = async (path, patch) => {
      const request = { method: patch ? "PATCH" : "GET", headers, body: JSON.stringify(patch) };
      return (await fetch(new URL(path, address), request)).json();
    };
    const begin = (/** @type {Tab} */ tab) => {
      assert(!tab.url().includes("token"));
      return use(tab, api, folder);
    };
    await visit(address, begin, options);
  });
}

/**
 * Waits until the page shows the effect of the last click.
 * @param {Tab} tab
 */
export async function settle(tab) {
  await tab.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))));
  await tab.locator(".controls[aria-busy=false]").waitFor();
}

/**
 * Clicks a button, agrees to its question, and waits for the effect.
 * @param {Tab} tab
 * @param {string} name
 */
export async function act(tab, name, times = 1) {
  for (let time = 0; time < times; time++) {
    await button(tab, name).click();
    await settle(tab);
    if (await tab.getByRole("alertdialog").isVisible()) {
      await button(tab, `Yes: ${name}`).click();
      await settle(tab);
    }
  }
}
