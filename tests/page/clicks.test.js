// A seeded user clicks, double-clicks and presses Space on the controls of the live page. SIM_SEED chooses another one.

import assert from "node:assert/strict";
import { test } from "node:test";
import { button, find } from "./browser.js";
import { act, serve, settle } from "./server.js";

/** @typedef {import("./browser.js").Tab} Tab */

const GESTURES = ["click", "double click", "click and Space", "click twice"];
/** The buttons that may sensibly act again at once. */
const REPEATABLE = /^(Play|Pause|\+1 min|Scale|Restart|Drain|Kill etcd's leader)$/;

/**
 * A linear congruential generator.
 * @param {number} seed
 */
function dice(seed) {
  let last = seed;
  return (/** @type {number} */ sides) => {
    last = (last * 48271) % 2147483647;
    return last % sides;
  };
}

/**
 * The label and the place of each button that can change the run. The one for Play and Pause has two labels.
 * @param {Tab} tab
 */
const places = (tab) =>
  tab.locator(".controls > .row button").evaluateAll((all) =>
    all.map((it) => {
      const { x, y, width, height } = it.getBoundingClientRect();
      return { label: it.textContent || "Play", x: x + width / 2, y: y + height / 2 };
    }),
  );

/**
 * Uses a button with the mouse at one place, whatever stands there by then.
 * @param {Tab} tab
 * @param {{ x: number, y: number }} place
 * @param {string} gesture
 */
async function use(tab, { x, y }, gesture) {
  if (gesture === "double click") await tab.mouse.dblclick(x, y);
  else await tab.mouse.click(x, y);
  await settle(tab);
  if (gesture === "click and Space") await tab.keyboard.press("Space");
  if (gesture === "click twice") await tab.mouse.click(x, y);
  await settle(tab);
  if (await tab.getByRole("alertdialog").isVisible()) await tab.keyboard.press("Escape");
  await settle(tab);
}

/**
 * The faults, and the ends of faults, in the journal.
 * @param {import("./server.js").Api} api
 */
async function faultsInJournal(api) {
  const { lines } = (await api("/sim/page/scenario")).served;
  return lines.filter((line) => /"(fault|endFault)"/.test(line)).length;
}

/** @param {Tab} tab */
async function recover(tab) {
  if (await button(tab, "End all faults").isEnabled()) await act(tab, "End all faults");
  await act(tab, "+1 min", 2);
}

const seed = Number(process.env.SIM_SEED ?? 1);

test(`no gesture does more than its button says (seed ${seed})`, () =>
  serve(["--docker", "--nodes=3"], async (tab, api) => {
    const roll = dice(seed);
    /** @type {string[]} */
    let sent = [];
    tab.on("request", (it) => it.method() !== "GET" && sent.push(`${it.method()} ${it.url()} ${it.postData()}`));
    await act(tab, "Deploy a sample app");
    await act(tab, "+1 min", 2);
    // The buttons that need no selection have their turn with the first one.
    let first = 0;
    for (const selection of ["node/worker-2", "deployment/web", "pod/web", "zone/b", "etcd-1", "engine"]) {
      await find(tab, selection);
      await tab.locator(".selection button").first().waitFor();
      const general = await tab.locator(".controls > .row:not(.selection) button").count();
      for (let number = first; number < (await places(tab)).length; number++) {
        if ((await places(tab))[number].label === "Save as scenario") continue;
        if (roll(2) === 0) await tab.locator("[role=slider]").click({ position: { x: 20, y: 10 } });
        await settle(tab);
        const [before, gesture, faults] = [await places(tab), GESTURES[roll(4)], await faultsInJournal(api)];
        const { label } = before[number];
        const step = `${gesture} on "${label}" with ${selection}`;
        sent = [];
        await use(tab, before[number], gesture);

        assert.deepEqual((await places(tab)).slice(0, before.length), before, step);
        assert.equal((await api("/sim/v1/status")).rewinds, 0, step);
        const most = gesture !== "double click" && REPEATABLE.test(label) ? 2 : 1;
        assert(sent.length <= most, `${step}: ${sent}`);
        assert(!sent.some((it) => /^DELETE .*deployments/.test(it)), step);
        const ofFaults = sent.filter((it) => it.includes("/faults")).length;
        if (label !== "End all faults") assert.equal((await faultsInJournal(api)) - faults, ofFaults, step);
        if (await button(tab, "Pause").isVisible()) await act(tab, "Pause");
        // Several faults together would stop the control plane, and later requests would fail.
        if (ofFaults > 0 && number < general) await recover(tab);
      }
      first = general;
      await recover(tab);
    }
  }));
