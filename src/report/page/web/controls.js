// The buttons of a live page. They stand above everything whose size changes, and a button that can't work is only
// disabled. So no button ever takes the place or the focus of another.

import { seconds } from "sim/clock";
import { h } from "sim/dom";
import { control, save, send, showError } from "sim/live";
import { end, run, seek, selectedItem, state, update } from "sim/state";
import { isRepeated, transport } from "sim/transport";

/** The most replicas that the page asks for. kubectl can ask for more. */
const MOST_REPLICAS = 10_000;
const SAVED = "The file has your manifests with their variables, but no values of Secrets";
const AT_PRESENT = "Move back on the timeline first";

/**
 * `aria-disabled` keeps the focus on the button, unlike `disabled`.
 * @param {string} label
 * @param {string | null} obstacle Why it is disabled.
 * @param {((event: MouseEvent) => unknown)} act
 */
function button(label, obstacle, act) {
  const onclick = (/** @type {MouseEvent} */ event) => {
    event.preventDefault();
    if (!obstacle && !isRepeated(event)) act(event);
  };
  return h("button.tool", { onclick, "aria-disabled": obstacle !== null, title: obstacle ?? undefined }, label);
}

/** @param {Action} action */
function perform(action) {
  if (action.question) update({ asked: action });
  else send(action);
}

/** @param {Action} action */
function actionButton(action) {
  const { label, body, amount } = action;
  const obstacle = action.obstacle ?? (state.task ? "The server is busy" : null);
  const act = (/** @type {MouseEvent} */ event) => {
    const input = /** @type {HTMLButtonElement} */ (event.currentTarget).form?.querySelector("input");
    if (!input) perform(action);
    else if (input.reportValidity()) perform({ ...action, body: body.replace("$amount", String(input.valueAsNumber)) });
  };
  const limits = { min: 0, max: Math.max(MOST_REPLICAS, amount ?? 0), required: "" };
  const input = amount !== null && h("input", { type: "number", ...limits, value: amount, "aria-label": label });
  return h("form", { key: label }, input, button(label, obstacle, act));
}

function clockButtons() {
  const discards = "All later changes are discarded. “Save as scenario” can keep them first.";
  const rewind = (/** @type {Action} */ action, /** @type {string} */ target) => ({
    ...action,
    question: `Take the cluster back ${target}? ${discards}`,
  });
  // The instant of a fact is cut to milliseconds, so a rewind to a fault forgets that fault.
  const toHere = rewind(control("Rewind to here", "rewind", { to: `${state.at}ms` }), `to ${seconds(state.at)}`);
  return [
    actionButton(control("+1 min", "advance", { by: "1m" })),
    button("Back to now", state.follows ? AT_PRESENT : null, () => seek(end())),
    actionButton({ ...toHere, obstacle: state.follows ? AT_PRESENT : null }),
    actionButton(rewind(control("Rewind 1 min", "rewind", { by: "1m" }), "by a minute")),
    actionButton(rewind(control("Reset", "reset"), "to its start")),
  ];
}

function saveButton() {
  const onclick = (/** @type {MouseEvent} */ event) => isRepeated(event) || save().catch(showError);
  return h("button.tool.last", { title: SAVED, onclick }, "Save as scenario");
}

function ofSelection() {
  const item = selectedItem();
  const actions = item?.detail?.actions ?? [];
  if (!item || actions.length === 0) {
    const first = run.page.actions.find((action) => !action.obstacle);
    const start = first ? `Try “${first.label}”, then “+1 min” a few times. ` : "";
    const hint = `${start}Select an object to get its buttons.`;
    return h("div.row.selection", {}, h("p.hint", {}, hint));
  }
  const name = h("span.subject", {}, h("small", {}, item.kind), " ", item.name);
  return h("div.row.selection", { key: item.id }, actions.map(actionButton), name);
}

/** The question before an action that discards work. The focus begins on the button that keeps it. */
function question() {
  const { asked } = state;
  if (!asked) return undefined;
  const close = () => document.querySelector(/** @type {"dialog"} */ ("dialog.question"))?.close();
  const confirm = () => {
    close();
    send(asked);
  };
  return h(
    "dialog.question",
    {
      role: "alertdialog",
      "aria-label": asked.question,
      after: (/** @type {HTMLDialogElement} */ dialog) => {
        if (!dialog.dataset.wasShown) dialog.showModal();
        dialog.dataset.wasShown = "true";
      },
      onclose: () => update({ asked: null }),
    },
    h("p", {}, asked.question),
    h("div.row", {}, button("Cancel", null, close), button(`Yes: ${asked.label}`, null, confirm)),
  );
}

export function controls() {
  const activity = state.task ? `The server is busy: ${state.task}` : state.isLate && "The server is busy";
  return h(
    "section.controls",
    { "aria-label": "Actions", "aria-busy": Boolean(activity) },
    h("div.row", {}, transport(), clockButtons(), saveButton()),
    h("div.row", {}, run.page.actions.map(actionButton)),
    ofSelection(),
    h("p.activity", { role: "status" }, activity),
    question(),
  );
}
