// Starts the page: with the data in the file, or else with that of the server.

import { readAddress, requestedCase } from "sim/address";
import { hasData, loadCase, showDamage } from "sim/cases";
import { render } from "sim/dom";
import { onKey } from "sim/keys";
import { layout } from "sim/layout";
import { follow, takeToken } from "sim/live";
import { onUpdate, run, state, update } from "sim/state";

const root = /** @type {Element} */ (document.getElementById("page"));

onUpdate(() => {
  document.documentElement.classList.toggle("dark", state.isDark);
  render(root, layout());
});
addEventListener("keydown", onKey);
addEventListener("resize", () => update());
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", ({ matches }) => update({ isDark: matches }));

if (hasData) {
  const show = () => loadCase(requestedCase()).then(readAddress, showDamage);
  addEventListener("popstate", show);
  await show();
} else {
  addEventListener("popstate", () => {
    takeToken();
    if (run) readAddress();
  });
  takeToken();
  follow();
}
