import assert from "node:assert/strict";
import { test } from "node:test";
import { visit } from "./browser.js";
import { act, serve } from "./server.js";
import { report } from "./sim.js";

const shop = "whatif tests/dumps/web-shop/dump.yaml.gz --complete --seed 1";
/** @param {number} status @param {string} command */
const page = (status, command) => report(status, ...command.split(" "));
const pages = {
  advice: page(0, "run tests/answers/advise-cpu-limit.json --advise --advise-runs 20"),
  services: page(0, "run dns-one-node"),
  docker: page(0, "run docker-restart-policies"),
  survey: page(1, `${shop} --each node`),
  savings: page(4, "whatif tests/answers/one-namespace.json --savings --seed 1"),
  boutique: page(1, "whatif tests/applications/boutique.yaml --scale deployment/redis-cart=0 --seed 1"),
};

/** Runs in the page. Returns the texts of which a part is hidden where no scrolling reaches it. */
function clippedTexts() {
  /** @param {DOMRect} text @param {Element} parent @param {boolean} isAcross */
  const isClipped = (text, parent, isAcross) => {
    for (let box = parent; box.parentElement; box = box.parentElement) {
      const style = getComputedStyle(box);
      const overflow = isAcross ? style.overflowX : style.overflowY;
      const edges = box.getBoundingClientRect();
      // A box of one pixel has words for screen readers.
      if (["auto", "scroll"].includes(overflow) || (edges.width === 1 && overflow !== "visible")) return false;
      const excess = isAcross
        ? Math.max(text.right - edges.right, edges.left - text.left)
        : Math.max(text.bottom - edges.bottom, edges.top - text.top);
      if ((overflow !== "visible" || box.matches(".service, .lane, .card")) && excess > 2) return true;
    }
    return isAcross && text.right > innerWidth + 2;
  };
  const clipped = [];
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const { parentElement, textContent } = texts.currentNode;
    if (!parentElement?.checkVisibility() || !textContent?.trim()) continue;
    const range = document.createRange();
    range.selectNode(texts.currentNode);
    const edges = range.getBoundingClientRect();
    if (isClipped(edges, parentElement, true) || isClipped(edges, parentElement, false)) clipped.push(textContent);
  }
  return clipped;
}

/** Runs in the page. Returns the short words that are broken between two lines. */
function brokenWords() {
  const broken = [];
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const node = texts.currentNode;
    if (!node.parentElement?.checkVisibility()) continue;
    // A longer name may be wider than its box.
    for (const { 0: word, index } of node.textContent?.matchAll(/(?<!\S)[A-Za-z]{2,14}(?!\S)/g) ?? []) {
      const range = document.createRange();
      range.setStart(node, index);
      range.setEnd(node, index + word.length);
      if (new Set([...range.getClientRects()].map((part) => part.top)).size > 1) broken.push(word);
    }
  }
  return broken;
}

/** @param {import("./browser.js").Tab} tab */
async function assertReadable(tab) {
  assert.deepEqual(await tab.evaluate(clippedTexts), []);
  assert.deepEqual(await tab.evaluate(brokenWords), []);
}

for (const [name, address] of Object.entries(pages)) {
  for (const width of [1440, 390]) {
    test(`${name}: no text is clipped or broken at ${width} pixels`, () =>
      visit(
        address,
        async (tab) => {
          await assertReadable(tab);
          for (const pane of await tab.locator("[role=tab]").all()) {
            if (!(await pane.isVisible())) continue;
            await pane.click();
            // The page is drawn in the next frame. Until then, tabs of the old pane are still visible.
            await pane.and(tab.locator("[aria-selected=true]")).waitFor();
            await assertReadable(tab);
          }
        },
        { viewport: { width, height: 900 } },
      ));
  }
}

for (const width of [1280, 390]) {
  test(`live: no text is clipped or broken at ${width} pixels`, () =>
    serve(
      ["node-failure"],
      async (tab) => {
        await act(tab, "Cut off zone a");
        await act(tab, "+1 min", 4);
        await assertReadable(tab);
        const hidden = await tab.locator(".words").evaluate((box) => box.scrollHeight - box.clientHeight);
        assert.equal(hidden, 0);
      },
      { viewport: { width, height: 800 } },
    ));
}

test("a clipped text is found", () =>
  visit(pages.services, async (tab) => {
    await tab.locator(".answer").evaluate((box) => Object.assign(box.style, { overflow: "hidden", maxHeight: "20px" }));
    assert.notDeepEqual(await tab.evaluate(clippedTexts), []);
  }));

test("all measures of the savings are seen without scrolling", () =>
  visit(pages.savings, async (tab) => {
    const isOnTop = await tab.locator("tbody tr", { hasText: "all of these together" }).evaluate((row) => {
      const { left, bottom } = row.getBoundingClientRect();
      return row.contains(document.elementFromPoint(left + 20, bottom - 3));
    });
    assert(isOnTop);
  }));

test("no arrow of the map passes behind a box", () =>
  visit(pages.boutique, async (tab) => {
    await tab.locator(".service").first().waitFor();
    const hasInk = await tab.locator(".services canvas").evaluate((/** @type {HTMLCanvasElement} */ canvas) => {
      const origin = canvas.getBoundingClientRect();
      // A copy can be read often without a warning.
      const copy = new OffscreenCanvas(canvas.width, canvas.height).getContext("2d", { willReadFrequently: true });
      copy?.drawImage(canvas, 0, 0);
      return [canvas, ...document.querySelectorAll(".service")].map((box) => {
        const { x, y, width, height } = box.getBoundingClientRect();
        return copy?.getImageData(x - origin.x + 3, y - origin.y, width - 6, height).data.some(Boolean);
      });
    });
    const [ofMap, ...ofBoxes] = hasInk;
    assert(ofMap && ofBoxes.length > 10 && !ofBoxes.includes(true), String(hasInk));
  }));
