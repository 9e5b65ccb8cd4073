// The fragment of the URL, which holds the view. Each choice of the user is an entry of the browser's history.

import { end, onUpdate, run, seek, showAnswer, state, update } from "sim/state";

/** The parts of the view that the user chooses, and that Back returns to. Time moves too often for that. */
const CHOICES = /** @type {const} */ (["case", "item", "fact", "tab", "view", "pane"]);
/** Browsers limit how often the history may change. */
const PAUSE = 400;

let saving = 0;
/** The choices of the current entry of the history, and its last fragment. */
let entry = { choices: "", fragment: "" };

const choices = () => JSON.stringify(CHOICES.map((name) => state[name]));

function fragment() {
  const fields = new URLSearchParams();
  if (!state.follows) fields.set("at", String(state.at));
  for (const name of CHOICES) {
    if (state[name] !== null && !(name === "case" && state.case === 0)) fields.set(name, String(state[name]));
  }
  if (state.span) {
    fields.set("from", String(state.span[0]));
    fields.set("until", String(state.span[1]));
  }
  return `#${fields}`;
}

function save() {
  clearTimeout(saving);
  saving = 0;
  if (entry.fragment !== location.hash) history.replaceState(null, "", entry.fragment);
}

/** Follows the state, once for each frame. */
function note() {
  if (!entry.choices) return;
  const next = { choices: choices(), fragment: fragment() };
  if (next.choices !== entry.choices) {
    save();
    history.pushState(null, "", next.fragment);
  }
  entry = next;
  saving ||= window.setTimeout(save, PAUSE);
}

onUpdate(note);
// The last view must not be written into the entry to which the browser has gone.
addEventListener("popstate", () => {
  clearTimeout(saving);
  saving = 0;
  entry.choices = "";
});

/** The number of the page that the address asks for. */
export const requestedCase = () => Number(new URLSearchParams(location.hash.slice(1)).get("case")) || 0;

/** Shows the view of the address, or else the answer. */
export function readAddress() {
  const fields = new URLSearchParams(location.hash.slice(1));
  const [at, fact, from, until] = ["at", "fact", "from", "until"].map((name) =>
    Number.parseInt(fields.get(name) ?? "", 10),
  );
  showAnswer();
  const opensAtMap = state.status !== null || Boolean(run.page.table ?? run.page.overview);
  update({ view: fields.get("view") ?? "", pane: fields.get("pane") ?? (opensAtMap ? "Cluster" : "Details") });
  if (fields.has("item")) {
    if (at >= 0) seek(at);
    update({
      item: fields.get("item") ?? "",
      fact: fact >= 0 ? fact : null,
      tab: fields.get("tab") ?? "Story",
      span: from >= 0 && from < until && until <= end() ? [from, until] : null,
    });
  }
  entry = { choices: choices(), fragment: fragment() };
}
