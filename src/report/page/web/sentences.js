// Lists of sentences, and long lists in portions.

import { seconds, unbroken } from "sim/clock";
import { h } from "sim/dom";
import { icon } from "sim/shapes";
import { explain, run, seek, selectFact, state, update } from "sim/state";

/**
 * The beginning of a list, and a button that extends it.
 * @template T
 * @param {string} key Identifies the list.
 * @param {T[]} all
 * @param {number} first
 * @returns {[T[], import("sim/dom").Child]}
 */
export function limited(key, all, first) {
  const length = state.lengths[key] ?? first;
  const onclick = () => update({ lengths: { ...state.lengths, [key]: 3 * length } });
  const more =
    all.length > length && h("button.more", { onclick }, `${(all.length - length).toLocaleString("en")} more`);
  return [all.slice(0, length), more];
}

/**
 * Selects the fact of a line, or else its item, and goes to its time.
 * @param {Line} line
 */
export function follow({ at, fact: number, item: id }) {
  const [fact, item] = [run.factsByNumber.get(number), run.item(id)];
  update({ pane: "Details" });
  if (fact) return selectFact(fact);
  if (at === null) return;
  if (item) return explain(item, at);
  seek(at);
  // A line of the summary is not about the selection, whose causes would be those of another time.
  update({ fact: null, item: state.tab === "Summary" ? "" : state.item });
}

/** @param {Line | import("sim/run").Fact} line */
export function sentence({ at, tone, text, fact, item }) {
  const words = [icon({ tone }), h("span", {}, unbroken(text))];
  if (at === null) return h("li", {}, h("div.sentence", {}, words));
  const onclick = () => follow({ at, tone, text, fact, item: typeof item === "number" ? item : undefined });
  const time = h("time", {}, seconds(at));
  return h("li", {}, h("button.sentence", { onclick, class: at > state.at && "later" }, time, words));
}

/** @param {string} title @param {(Line | import("sim/run").Fact)[]} lines */
export function sentences(title, lines) {
  const [shown, more] = limited(`${title} ${state.item} ${state.fact}`, lines, 40);
  const list = h("ol", { "aria-label": title }, shown.map(sentence));
  return lines.length > 0 && h("section", {}, h("h3", {}, title), list, more);
}
