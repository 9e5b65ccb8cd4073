// The keyboard, and the help that lists its keys.

import { Axis } from "sim/axis";
import { h } from "sim/dom";
import { end, run, seek, selectedFact, selectedItem, selectFact, showAnswer, state, update } from "sim/state";
import { togglePlay } from "sim/transport";

export const showHelp = () => document.querySelector(/** @type {"dialog"} */ ("dialog.help"))?.showModal();

/**
 * Keys, their effect, and its function. Of two keys, the first passes -1 and the second 1.
 * @type {[string[], string, (sign: number) => unknown][]}
 */
const KEYS = [
  [["/"], "Search", () => document.getElementById("search")?.focus()],
  [[" "], "Play or pause", togglePlay],
  [["ArrowLeft", "ArrowRight"], "Move in time", move],
  [["Home", "End"], "Go to the start or the end", (sign) => seek(sign * end())],
  [[",", "."], "Previous or next state change of the selection", neighbour],
  [["c"], "Go to the cause", () => select(selectedFact()?.cause)],
  [["ArrowUp", "ArrowDown"], "Previous or next pod, node, lane or line", focusNext],
  [["w", "s"], "Zoom in or out", (sign) => new Axis().zoom(1.5 ** sign)],
  [["a", "d"], "Pan", (sign) => new Axis().pan(sign / 5)],
  [["f"], "Show the whole run", () => update({ span: null })],
  [["Escape"], "Back to the answer", showAnswer],
  [["?"], "This help", showHelp],
];

/** @param {import("sim/run").Fact | undefined} fact */
const select = (fact) => fact && selectFact(fact);

/** @param {number} sign */
function move(sign) {
  const axis = new Axis();
  seek(axis.time(axis.position(state.at) + sign / 100) + sign);
}

/** @param {number} sign */
function neighbour(sign) {
  const [item, current] = [selectedItem(), selectedFact() ?? { at: -1, fact: -1 }];
  const facts = item ? run.factsOf(item) : run.facts;
  const beyond = facts.filter((it) => sign * (it.at - current.at || it.fact - current.fact) > 0);
  select(beyond.at(sign > 0 ? 0 : -1));
}

/** @param {number} sign */
function focusNext(sign) {
  const active = /** @type {HTMLButtonElement} */ (document.activeElement);
  const buttons = [...(active.closest(".panel, .pane") ?? document).querySelectorAll("button")];
  buttons[buttons.indexOf(active) + sign]?.focus();
}

/** @param {KeyboardEvent} event */
export function onKey(event) {
  const target = /** @type {Element} */ (event.target);
  const binding = KEYS.find(([keys]) => keys.includes(event.key));
  const isTaken =
    target.closest("input:not([type=checkbox]), select, dialog") ||
    (event.key === " " && target.closest("button, input")) ||
    (event.key.startsWith("Arrow") && target.closest("pre, .table")) ||
    (["ArrowUp", "ArrowDown"].includes(event.key) && target.matches(".panel"));
  // A key that is held down presses a button only once.
  if (event.repeat && ["Enter", " "].includes(event.key) && !target.closest("input")) return event.preventDefault();
  if (!binding || !run || isTaken || event.ctrlKey || event.metaKey || event.altKey) return;
  event.preventDefault();
  binding[2](event.key === binding[0][0] ? -1 : 1);
}

export function help() {
  const key = (/** @type {string} */ name) => h("kbd", {}, name.replace("Arrow", "").replace(" ", "Space"));
  return h(
    "dialog.help",
    { "aria-label": "Help" },
    h("h2", {}, "Reading this page"),
    h("p", {}, "States are what the control plane believes. Purple marks what a fault really does, noticed or not."),
    h("p", {}, "Click a sentence or a lane to see its causes. Drag the ruler to move in time, or a lane to zoom."),
    h(
      "dl",
      {},
      KEYS.flatMap(([keys, effect]) => [h("dt", {}, keys.map(key)), h("dd", {}, effect)]),
    ),
    h("form", { method: "dialog" }, h("button.tool", {}, "Close")),
  );
}
