// The map at the selected instant: the control plane, and the zones with their nodes and pods.

import { h } from "sim/dom";
import { entryAt, gravity, isTrouble } from "sim/run";
import { limited } from "sim/sentences";
import { badge, icon } from "sim/shapes";
import { run, selectedItem, selectItem, state } from "sim/state";
import { tiles } from "sim/tiles";
import { checkbox } from "sim/transport";

/** With more nodes or pods, each node is a tile, and only the troubled ones get a card. */
const [MOST_CARDS, MOST_PODS] = [60, 1500];

/**
 * An item at the instant. `style` is the truth, or else the belief.
 * @typedef {{ item: Item, belief: Style, truth?: Style, style: Style }} Seen
 * @typedef {Seen & { pods: Seen[], worst: Style }} SeenNode
 */

/**
 * Those of the items that exist now.
 * @param {Item[]} items
 * @returns {Seen[]}
 */
function see(items) {
  const all = [];
  for (const item of items) {
    const [belief, truth] = [run.belief(item, state.at), run.truth(item, state.at)];
    if (belief) all.push({ item, belief, truth, style: truth ?? belief });
  }
  return all;
}

/** @param {Group} group */
const members = (group) => see(group.members.map((id) => run.page.items[id]));

export function map() {
  const pods = see(run.pods);
  const podsOf = Map.groupBy(pods, (pod) => run.nodeOf(pod.item, state.at));
  const zones = run.page.zones.map((group) => {
    const nodes = members(group).map((node) => {
      const own = podsOf.get(node.item) ?? [];
      podsOf.delete(node.item);
      const worst = own.reduce((a, { style }) => (gravity(style) > gravity(a) ? style : a), node.style);
      return Object.assign(node, { pods: own, worst });
    });
    return { group, nodes };
  });
  const nodes = zones.flatMap((it) => it.nodes);
  const isLarge = nodes.length > MOST_CARDS || pods.length > MOST_PODS;
  const homeless = [...podsOf.values()].flat();
  const styles = new Map([...pods, ...nodes].map(({ style }) => [style.label, style]));
  return h(
    "div.map",
    {},
    h("div.components", {}, run.page.components.map(component)),
    homeless.length > 0 && h("div.homeless", {}, h("h3", {}, "Pods without a node"), podList("", homeless)),
    h(
      "div.zones",
      {},
      zones.map((it) => it.nodes.length > 0 && zone(it.group, it.nodes, isLarge)),
    ),
    nodes.length > 0 &&
      h(
        "div.legend",
        {},
        [...styles.values()].sort((a, b) => gravity(a) - gravity(b)).map(badge),
        checkbox("Problems only", "problemsOnly"),
      ),
  );
}

/**
 * The properties of the button of an item.
 * @param {Seen} seen
 */
function selects({ item, belief, truth }) {
  const title = `${item.name}: ${belief.label}${truth ? `, really ${truth.label}` : ""}`;
  return { title, "aria-label": title, "aria-pressed": item.id === state.item, onclick: () => selectItem(item) };
}

/** @param {Group} group */
function component(group) {
  const process = (/** @type {Seen} */ seen) => {
    const words = [seen.belief, seen.truth].filter((it) => it && it.tone !== "good").map((it) => it?.label);
    const number = group.members.findIndex((id) => run.item(id) === seen.item) + 1;
    return h(
      "button.process",
      { ...selects(seen), class: seen.style.tone },
      icon(seen.style),
      [number, ...words].join(" · "),
    );
  };
  return h("div.component", {}, h("h3", {}, group.title), members(group).map(process));
}

/** @param {Group} group @param {SeenNode[]} nodes @param {boolean} isLarge */
function zone(group, nodes, isLarge) {
  const [item, selected] = [run.item(group.item), selectedItem()];
  const chosen = selected && (run.nodeOf(selected, state.at) ?? selected);
  const isShown = (/** @type {SeenNode} */ node) => isTrouble(node.worst) || node.item === chosen;
  const wanted = isLarge || state.problemsOnly ? nodes.filter(isShown) : nodes;
  if (isLarge) wanted.sort((a, b) => Number(b.item === chosen) - Number(a.item === chosen));
  const [shown, more] = limited(group.title, wanted, isLarge ? 2 : MOST_CARDS);
  const counts = [...Map.groupBy(nodes, (node) => node.belief.label)];
  const tally = counts.map(([label, all]) => `${all.length.toLocaleString("en")} ${label}`).join(", ");
  const title = item ? h("button", { onclick: () => selectItem(item) }, group.title) : group.title;
  return h(
    "div.zone",
    {},
    h("h3", {}, title, h("small", {}, tally)),
    isLarge && !state.problemsOnly && tiles(nodes, chosen),
    h("div.cards", {}, shown.map(card)),
    more,
  );
}

/** @param {SeenNode} node */
function card(node) {
  const { item, belief, truth, style, pods } = node;
  const [, all, cpu, memory] = entryAt(item.loads, state.at) ?? [0, 0, 0, 0];
  const counted = !run.page.hasAllPods && all > pods.length && h("small", {}, `${all} pods in all`);
  const bars = [cpu, memory].map((percent) => h("i", { style: `--part:${percent}%` }));
  const label = `Requested: ${cpu} % of the CPU, ${memory} % of the memory`;
  const load = item.loads && h("div.load", { role: "img", title: label }, bars);
  return h(
    "div.card",
    { class: `${style.tone} ${item.id === state.item ? "selected" : ""}` },
    h("button.node", selects(node), h("b", {}, item.name), badge(belief)),
    (item.loads || truth || pods.length > 0) &&
      h(
        "div.contents",
        {},
        podList(item.id, pods),
        counted,
        truth ? badge({ ...truth, label: `really ${truth.label}` }) : load,
      ),
  );
}

/** @param {string} key @param {Seen[]} pods */
function podList(key, pods) {
  // Finished pods pile up, so only a few of them are shown at first.
  const { active = [], ended = [] } = Object.groupBy(pods, (it) => (it.style.tone === "plain" ? "ended" : "active"));
  const [shown, more] = limited(`pods ${key}`, [...active, ...ended], Math.min(120, active.length + 4));
  const pod = (/** @type {Seen} */ seen) => {
    const isRelated = run.item(seen.item.owner)?.id === state.item;
    return h("button.pod", { ...selects(seen), tabindex: -1, class: isRelated && "related" }, icon(seen.style));
  };
  return h("div.pods", {}, shown.map(pod), more);
}
