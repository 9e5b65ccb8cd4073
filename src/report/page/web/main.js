// Starts the page: with the data in the file, or else with that of the server.

import { render } from "sim/dom";
import { onKey } from "sim/keys";
import { layout } from "sim/layout";
import { follow, takeToken } from "sim/live";
import { load, onChange, readFragment, run, state, update } from "sim/state";

/**
 * @param {string} packed JSON as gzip in Base64.
 * @returns {Promise<Page>}
 */
function unpack(packed) {
  const bytes = Uint8Array.from(atob(packed), (letter) => letter.charCodeAt(0));
  return new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"))).json();
}

const root = /** @type {Element} */ (document.getElementById("page"));
const packed = document.getElementById("data")?.textContent;

onChange(() => {
  document.documentElement.classList.toggle("dark", state.isDark);
  render(root, layout());
});
addEventListener("keydown", onKey);
addEventListener("resize", () => update());
addEventListener("popstate", () => {
  if (!packed) takeToken();
  if (run) readFragment();
});
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", ({ matches }) => update({ isDark: matches }));

try {
  if (packed) {
    load(await unpack(packed));
    readFragment();
  } else {
    takeToken();
    follow();
  }
  if (!packed || run.page.table || run.page.overview) update({ pane: "Cluster" });
} catch (error) {
  update({ outage: `This file is damaged, or the browser is too old for it. ${error}` });
}
