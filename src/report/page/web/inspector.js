// The pane about the selection: the causes and effects of a fact, and what is known about an item.

import { countsDays, unbroken } from "sim/clock";
import { h } from "sim/dom";
import { limited, sentence, sentences } from "sim/sentences";
import { badge } from "sim/shapes";
import { run, selectedFact, selectedItem, selectedReason, selectItem, state, update } from "sim/state";

/** @param {string} text */
const note = (text) => h("p.note", {}, text);

/** @param {string} text */
const terminal = (text) => h("pre", { tabindex: 0 }, text);

/** @param {Item} item */
const link = (item) => h("button.link", { onclick: () => selectItem(item) }, `${item.kind} ${item.name}`);

const lacking = () => note(state.status ? "Loading…" : "This page is too large to have it. See Summary, Left out.");

/** @param {string[]} names @param {string} chosen @param {(name: string) => void} choose */
export function tabs(names, chosen, choose) {
  const tab = (/** @type {string} */ name) =>
    h("button", { role: "tab", "aria-selected": name === chosen, onclick: () => choose(name) }, name);
  return h("div.tabs", { role: "tablist" }, names.map(tab));
}

export function inspector() {
  const item = selectedItem();
  /** @type {Map<string, () => import("sim/dom").Child[]>} */
  const panels = new Map();
  if (run.facts.length > 0) panels.set("Why", why);
  if (item) panels.set("Story", () => story(item));
  if (item && (!item.detail || item.detail.describe || item.detail.note)) {
    panels.set("Events", () => events(item)).set("Describe", () => describe(item));
  }
  panels.set("Summary", summary);
  const tab = [state.tab, "Story"].find((name) => panels.has(name)) ?? "Summary";
  const subject = `${tab} ${state.item} ${state.fact}`;
  const after = (/** @type {HTMLElement} */ panel) => {
    if (panel.dataset.subject !== subject) panel.scrollTo(0, 0);
    panel.dataset.subject = subject;
  };
  return h(
    "aside.pane.inspector",
    { "aria-label": "Details", class: tab === "Describe" && "wide" },
    item && heading(item),
    tabs([...panels.keys()], tab, (name) => update({ tab: name })),
    h("div.panel", { role: "tabpanel", tabindex: 0, after }, panels.get(tab)?.()),
  );
}

/** @param {Item} item */
function heading(item) {
  const [belief, truth] = [run.belief(item, state.at), run.truth(item, state.at)];
  const related = [run.item(item.owner), run.nodeOf(item, state.at)].map((other) => other && link(other));
  const states = [
    belief && h("span", {}, truth && "Believed ", badge(belief)),
    truth && h("span", {}, "Really ", badge(truth)),
  ];
  return h("header", {}, h("h2", {}, h("small", {}, item.kind), " ", item.name), h("div.row", {}, states, related));
}

function why() {
  const [item, reason, fact] = [selectedItem(), selectedReason(), selectedFact()];
  const paragraphs = reason?.lines.map((text) => h("p", {}, unbroken(text)));
  const harm = paragraphs && h("section.conclusion", {}, h("h3", {}, "At this moment"), paragraphs);
  if (fact) {
    const isWell = item?.reasons && state.fact === null && !reason;
    return [harm, isWell && note("It has no harm at this moment. This is its latest change."), ...causes(fact)];
  }
  if (harm) return [harm, note("This report has no chain of causes for it.")];
  if (item?.reasons) return [note("It has no harm at this moment."), sentences("Story", item.detail?.story ?? [])];
  const latest = run.facts.filter((it) => it.at <= state.at).reverse();
  return [note("Select a pod, a node or a state change to see its causes."), sentences("Latest state changes", latest)];
}

/** @param {import("sim/run").Fact} fact */
function causes(fact) {
  const [root, ...links] = run.chain(fact);
  const [nearest, more] = limited(`chain ${fact.fact}`, links.reverse(), 10);
  const chain = [sentence(root), more && h("li", {}, more)];
  for (const link of nearest.reverse()) {
    const wait = run.waits.get(link.fact);
    chain.push(wait && h("li.wait", { class: countsDays() && "days" }, wait), sentence(link));
  }
  return [
    h("section", {}, h("h3", {}, "From cause to effect"), h("ol.chain", { "aria-label": "Causes" }, chain)),
    sentences("What followed", run.effects(fact)) || sentences("Later, from the same cause", later(root, fact.at)),
  ];
}

/**
 * The effects of a fact after a time. The story of a fault or step has them with similar ones in one line.
 * @param {import("sim/run").Fact} root
 * @param {Millis} at
 */
function later(root, at) {
  const effects = run.effects(root).filter((fact) => fact.at > at);
  const numbers = new Set(effects.map((fact) => fact.fact));
  const told = root.item?.detail?.story.filter((line) => line.fact !== null && numbers.has(line.fact)) ?? [];
  return told.length > 0 ? told : effects;
}

/** @param {Item} item */
function story(item) {
  const { conclusion = [], story: lines = [] } = item.detail ?? {};
  const [parts, more] = limited(
    `parts ${item.id}`,
    run.page.items.filter((it) => run.item(it.owner) === item),
    12,
  );
  const paragraphs = conclusion.map((text) => h("p", {}, text));
  const views = [
    paragraphs.length > 0 && h("section.conclusion", {}, h("h3", {}, state.status ? "Now" : "At the end"), paragraphs),
    sentences("Story", lines.length > 0 ? lines : run.factsOf(item)),
    parts.length > 0 && h("section", {}, h("h3", {}, "Parts"), h("div.row", {}, parts.map(link)), more),
  ];
  return views.some(Boolean) ? views : [note("This report has no state changes about it.")];
}

/** @param {Item} item */
function events({ detail }) {
  return [detail ? sentences("Events", detail.events) || note("No events were recorded.") : lacking()];
}

/** @param {Item} item */
function describe({ detail }) {
  if (!detail) return [lacking()];
  const title = h("h3", {}, state.status ? "kubectl describe, now" : "kubectl describe, at the end");
  return [detail.describe && h("section", {}, title, terminal(detail.describe)), note(detail.note)];
}

function summary() {
  const { sections, leftOut } = run.page;
  return [
    sentences(
      "Left out",
      leftOut.map((text) => ({ text, tone: "plain", at: null, fact: null })),
    ),
    ...sections.map(
      ({ title, lines, text }) => sentences(title, lines) || h("section", {}, h("h3", {}, title), terminal(text)),
    ),
  ];
}
