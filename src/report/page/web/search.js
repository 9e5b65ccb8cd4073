// Finds items by kind, name and state, and the sentences of the page by their words.

import { seconds } from "sim/clock";
import { h } from "sim/dom";
import { follow } from "sim/sentences";
import { badge } from "sim/shapes";
import { run, seek, selectItem, state, update } from "sim/state";

const [MOST_ITEMS, MOST_LINES] = [10, 6];

/**
 * The sentences of each page, each text once.
 * @type {WeakMap<Page, Line[]>}
 */
const sentencesOf = new WeakMap();

/** The lines of the summary come first, then the facts, and then the stories and events of the items. */
function allSentences() {
  const { page } = run;
  let all = sentencesOf.get(page);
  if (all) return all;
  const ofItem = (/** @type {Item} */ { detail }, /** @type {ItemId} */ item) =>
    [...(detail?.story ?? []), ...(detail?.events ?? [])].map((line) => ({ ...line, item }));
  const facts = run.facts.map(({ at, tone, text, fact }) => ({ at, tone, text, fact }));
  const lines = [...page.sections.flatMap((section) => section.lines), ...facts, ...page.items.flatMap(ofItem)];
  all = [...Map.groupBy(lines, (line) => `${line.at} ${line.text}`).values()].map(([first]) => first);
  sentencesOf.set(page, all);
  return all;
}

/**
 * The time at which an item matches: now, or else when it first has a state that does.
 * @param {Item} item
 * @param {(text: string) => boolean} matches
 */
function timeOfMatch(item, matches) {
  const [names, { looks }] = [`${item.id} ${item.name}`, run.page];
  const now = [run.belief(item, state.at), run.truth(item, state.at)].map((style) => style?.label ?? "");
  if (matches(`${names} ${now.join(" ")}`)) {
    const lastSeen = item.states?.findLast(([, look]) => look)?.[0];
    return now[0] ? state.at : (lastSeen ?? state.at);
  }
  const truth = item.truths?.find(({ text }) => matches(`${names} ${text}`));
  return truth?.from ?? item.states?.find(([, look]) => look && matches(`${names} ${looks[look].label}`))?.[0];
}

function find() {
  const query = state.query.trim().toLowerCase();
  if (!query) return { results: [], others: 0 };
  // The names of items and facts leave out the default namespace.
  const words = query.split(/\s+/).map((word) => word.replace(/^default\/(?=.)/, ""));
  const matches = (/** @type {string} */ text) => words.every((word) => text.toLowerCase().includes(word));
  const items = run.page.items.flatMap((item) => {
    const at = timeOfMatch(item, matches);
    return at === undefined ? [] : [{ item, at }];
  });
  items.sort(
    (a, b) => Number(b.at === state.at) - Number(a.at === state.at) || a.item.name.length - b.item.name.length,
  );
  const lines = allSentences().filter((line) => matches(line.text));
  const ofItems = items.slice(0, MOST_ITEMS).map(({ item, at }) => {
    const style = run.style(item, at);
    const choose = () => {
      if (at !== state.at) seek(at);
      selectItem(item);
    };
    const when = at !== state.at && h("small", {}, ` at ${seconds(at)}`);
    return { choose, cells: [h("small", {}, item.kind), h("span", {}, item.name, when), style && badge(style)] };
  });
  const ofLines = lines.slice(0, MOST_LINES).map((line) => ({
    choose: () => {
      update({ tab: "Summary" });
      follow(line);
    },
    cells: [h("small", {}, line.at === null ? "Summary" : seconds(line.at)), h("span", {}, line.text)],
  }));
  const results = [...ofItems, ...ofLines];
  return { results, others: items.length + lines.length - results.length };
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
