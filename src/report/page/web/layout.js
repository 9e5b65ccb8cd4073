// Arranges the panes. On a narrow screen, they become tabs.

import { answer, table } from "sim/answer";
import { controls } from "sim/controls";
import { h } from "sim/dom";
import { inspector, tabs } from "sim/inspector";
import { help, showHelp } from "sim/keys";
import { lanes } from "sim/lanes";
import { map } from "sim/map";
import { search } from "sim/search";
import { hasFailingCalls, services } from "sim/services";
import { badge, icon } from "sim/shapes";
import { run, state, update } from "sim/state";
import { checkbox, transport } from "sim/transport";

export function layout() {
  const dismiss = !state.outage && h("button.tool", { onclick: () => update({ error: "" }) }, "Dismiss");
  const problem = state.outage || state.error;
  const alert = problem && h("div.alert.bad", { role: "alert" }, problem, dismiss);
  if (!run) return h("div.app", {}, alert);
  const hasTime = run.page.lanes.length > 0;
  return h(
    "div.app",
    { "data-pane": state.pane, class: state.status && "live" },
    header(),
    state.status && controls(),
    hasTime &&
      h(
        "nav",
        {},
        tabs(["Details", "Cluster", "Timeline"], state.pane, (pane) => update({ pane })),
      ),
    answer(),
    h("main", {}, hasTime && h("div.stage", {}, cluster(), timeline()), inspector()),
    help(),
    alert,
  );
}

function header() {
  const theme = {
    "aria-label": "Dark colours",
    "aria-pressed": state.isDark,
    onclick: () => update({ isDark: !state.isDark }),
  };
  return h(
    "header.top",
    {},
    h("h1", {}, h("span", {}, "clustersim / "), run.page.title),
    state.status &&
      badge(state.outage ? { label: "offline", tone: "bad" } : { label: "live", tone: "good", shape: "dot" }),
    h("p", { title: run.page.subtitle }, run.page.subtitle),
    search(),
    h("button.tool", theme, icon({ tone: "plain", shape: "half" })),
    h("button.tool", { "aria-label": "Help", onclick: showHelp }, "?"),
  );
}

/** The clock of a live page is among its controls. */
function timeline() {
  const folds = run.page.quiet.length > 0 && h("div.row.transport", {}, checkbox("Fold quiet time", "folds"));
  return h("section.pane.timeline", { "aria-label": "Timeline" }, state.status ? folds : transport(), lanes());
}

function cluster() {
  const { overview, table: data } = run.page;
  /** @type {Map<string, () => import("sim/dom").View>} */
  const views = new Map();
  if (overview) views.set(overview.title, () => table(overview));
  if (data) views.set(data.title, () => table(data));
  if (hasFailingCalls()) views.set("Services", services);
  views.set("Map", map);
  if (run.page.services.length > 0) views.set("Services", services);
  const names = [...views.keys()];
  // The page of one case opens at the row that leads to it.
  const first = data?.rows.some((row) => row.isShown) ? data.title : names[0];
  const shown = views.has(state.view) ? state.view : first;
  return h(
    "section.pane.cluster",
    { "aria-label": "Cluster", after: keepHeight },
    names.length > 1 && tabs(names, shown, (view) => update({ view })),
    views.get(shown)?.(),
  );
}

/**
 * The pane does not shrink while time moves, so that the timeline stays under the pointer.
 * @param {HTMLElement} pane
 */
function keepHeight(pane) {
  const layout = [pane.clientWidth, state.problemsOnly, state.view].join();
  if (pane.dataset.layout !== layout) pane.style.removeProperty("--tallest");
  pane.dataset.layout = layout;
  pane.style.setProperty("--tallest", `${pane.offsetHeight}px`);
}
