// Finds items by kind, name and state, and facts by their words.

import { seconds } from "sim/clock";
import { h } from "sim/dom";
import { badge } from "sim/shapes";
import { run, seek, selectFact, selectItem, state, update } from "sim/state";

const [MOST_ITEMS, MOST_FACTS] = [10, 6];

function find() {
  const query = state.query.trim().toLowerCase();
  if (!query) return { results: [], others: 0 };
  const words = query.split(/\s+/);
  const matches = (/** @type {string} */ text) => words.every((word) => text.toLowerCase().includes(word));
  const items = run.page.items.filter((it) => matches(`${it.id} ${it.name} ${run.belief(it, state.at)?.label ?? ""}`));
  items.sort((a, b) => a.name.length - b.name.length);
  const facts = run.facts.filter((fact) => matches(fact.text));
  const ofItems = items.slice(0, MOST_ITEMS).map((item) => {
    const style = run.belief(item, state.at);
    const choose = () => {
      if (!style && item.states) seek(item.states.findLast(([, look]) => look)?.[0] ?? state.at);
      selectItem(item);
    };
    return { choose, cells: [h("small", {}, item.kind), h("span", {}, item.name), style && badge(style)] };
  });
  const ofFacts = facts.slice(0, MOST_FACTS).map((fact) => ({
    choose: () => selectFact(fact),
    cells: [h("small", {}, seconds(fact.at)), h("span", {}, fact.text)],
  }));
  const results = [...ofItems, ...ofFacts];
  return { results, others: items.length + facts.length - results.length };
}

/** @param {number} index */
function choose(index) {
  const result = find().results.at(index);
  if (!result) return;
  result.choose();
  update({ query: "" });
  requestAnimationFrame(() => /** @type {HTMLElement} */ (document.querySelector(".panel")).focus());
}

/** @param {KeyboardEvent & { target: HTMLInputElement }} event */
function onkeydown(event) {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step) update({ result: Math.max(0, Math.min(find().results.length - 1, state.result + step)) });
  else if (event.key === "Enter") choose(state.result);
  else if (event.key === "Escape") event.target.blur();
  else return;
  event.preventDefault();
}

export function search() {
  const { results, others } = find();
  const input = h("input", {
    id: "search",
    role: "combobox",
    autocomplete: "off",
    spellcheck: false,
    placeholder: "Search pods, nodes, changes",
    "aria-label": "Search",
    "aria-controls": "results",
    "aria-expanded": state.query !== "",
    "aria-activedescendant": results.length > 0 ? `result-${state.result}` : undefined,
    oninput: (/** @type {{ target: HTMLInputElement }} */ { target }) => update({ query: target.value, result: 0 }),
    onblur: (/** @type {{ target: HTMLInputElement }} */ { target }) => {
      target.value = "";
      update({ query: "" });
    },
    onkeydown,
  });
  const options = results.map(({ cells }, index) => {
    const props = { role: "option", id: `result-${index}`, "aria-selected": index === state.result };
    return h("div", { ...props, onclick: () => choose(index) }, cells);
  });
  const nothing = run.page.leftOut.length > 0 ? "No match, but this page leaves out a part of the run" : "No match";
  const rest = results.length === 0 ? nothing : others > 0 && `${others.toLocaleString("en")} more: add a word`;
  // The input keeps the focus until the click is complete.
  const list = { id: "results", role: "listbox", onmousedown: (/** @type {Event} */ event) => event.preventDefault() };
  return h(
    "div.search",
    {},
    input,
    h("kbd", {}, "/"),
    state.query && h("div.results", list, options, rest && h("p.note", {}, rest)),
  );
}
