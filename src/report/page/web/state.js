// What all panes share: the run, the instant, the span and the selection.

import { Run, reasonAt } from "sim/run";

/** @type {Run} */
export let run;

export const state = {
  /** The position of the shown page, in a file that has several. */
  case: 0,
  at: 0,
  /** @type {[Millis, Millis] | null} */
  span: null,
  /** The id of the selected item. */
  item: "",
  /** @type {FactNumber | null} */
  fact: null,
  tab: "Why",
  /** The pane that a narrow screen shows. */
  pane: "Details",
  /** The tab of the pane with the map. By default it is the first one. */
  view: "",
  folds: true,
  problemsOnly: false,
  isPlaying: false,
  speed: 30,
  query: "",
  /** The position of the marked search result. */
  result: 0,
  isDark: matchMedia("(prefers-color-scheme: dark)").matches,
  /**
   * The lanes that the user has opened or closed.
   * @type {Record<string, boolean>}
   */
  opened: {},
  /**
   * The lengths of the lists that the user has extended.
   * @type {Record<string, number>}
   */
  lengths: {},
  /**
   * Set on a live page.
   * @type {Status | null}
   */
  status: null,
  /** Whether the instant follows the server's clock. */
  follows: false,
  /** What the server is doing for this page, if anything. */
  task: "",
  /** Whether the server is late with the next data. */
  isLate: false,
  /**
   * An action that waits for the user's consent.
   * @type {Action | null}
   */
  asked: null,
  /** Why the last action failed. */
  error: "",
  /** Why the page has no data, or old data. */
  outage: "",
};

/** @type {(() => void)[]} */
const listeners = [];
let isFrameDue = false;

/**
 * Calls a function once in each frame that follows a change of the state.
 * @param {() => void} listener
 */
export function onUpdate(listener) {
  listeners.push(listener);
}

/** @param {Partial<typeof state>} change */
export function update(change = {}) {
  Object.assign(state, change);
  if (isFrameDue) return;
  isFrameDue = true;
  requestAnimationFrame(() => {
    isFrameDue = false;
    for (const listener of listeners) listener();
  });
}

/** @param {Page} page */
export function load(page) {
  run = new Run(page);
  document.title = `${page.title}: ${page.answer.label}`;
}

export const end = () => Math.max(run.page.end, Math.floor((state.status?.elapsedSeconds ?? 0) * 1000));

export const selectedItem = () => run.itemsById.get(state.item);

/** The harm of the selected item at the instant, unless the user has chosen a fact. */
export function selectedReason() {
  const item = selectedItem();
  return item && state.fact === null ? reasonAt(item, state.at, run.page.end) : undefined;
}

/** The chosen fact, or else the one behind the selected item's state. A live page follows that of its answer. */
export function selectedFact() {
  const [item, reason, facts] = [selectedItem(), selectedReason(), run.factsByNumber];
  if (state.fact !== null) return facts.get(state.fact);
  if (reason) return facts.get(reason.fact);
  if (item) return run.factAt(item, state.at);
  return state.follows ? facts.get(run.page.answer.fact) : undefined;
}

/** @param {Millis} time */
export function seek(time) {
  const at = Math.max(0, Math.min(end(), Math.round(time)));
  const [from, until] = state.span ?? [at, at];
  const shift = Math.min(at - from, 0) + Math.max(at - until, 0);
  update({ at, follows: state.status !== null && at >= end(), span: state.span && [from + shift, until + shift] });
}

/** @param {Item} item */
export function selectItem(item) {
  const tab = ["Events", "Describe"].includes(state.tab) ? state.tab : "Story";
  update({ item: item.id, fact: null, tab, pane: "Details" });
}

/**
 * Shows why an item is as it is at a time. Without an item, it shows what has happened until then.
 * @param {Item | undefined} item
 * @param {Millis} at
 */
export function explain(item, at) {
  seek(at);
  update({ item: item?.id ?? "", fact: null, tab: "Why", isPlaying: false });
}

/** @param {import("sim/run").Fact} fact */
export function selectFact(fact) {
  seek(fact.at);
  update({ item: fact.item?.id ?? "", fact: fact.fact, tab: "Why", pane: "Details", isPlaying: false });
}

export function showAnswer() {
  const { answer } = run.page;
  const fact = state.status ? undefined : run.factsByNumber.get(answer.fact);
  const tab = fact || state.status ? "Why" : "Summary";
  update({ item: fact?.item?.id ?? "", fact: fact?.fact ?? null, tab, span: null, isPlaying: false });
  seek(state.status ? end() : answer.at);
}
