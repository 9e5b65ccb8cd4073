// Lists of sentences, and long lists in portions.

import { seconds } from "sim/clock";
import { h } from "sim/dom";
import { icon } from "sim/shapes";
import { run, seek, selectFact, state, update } from "sim/state";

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

/** @param {Line} line */
export function sentence({ at, tone, text, fact: number }) {
  const words = [icon({ tone }), h("span", {}, text.replace(/(\d) s\b/g, "$1\u00a0s"))];
  if (at === null) return h("li", {}, h("div.sentence", {}, words));
  const fact = run.factsByNumber.get(number);
  const onclick = () => (fact ? selectFact(fact) : seek(at));
  const time = h("time", {}, seconds(at));
  return h("li", {}, h("button.sentence", { onclick, class: at > state.at && "later" }, time, words));
}

/** @param {string} title @param {Line[]} lines */
export function sentences(title, lines) {
  const [shown, more] = limited(`${title} ${state.item} ${state.fact}`, lines, 40);
  const list = h("ol", { "aria-label": title }, shown.map(sentence));
  return lines.length > 0 && h("section", {}, h("h3", {}, title), list, more);
}
