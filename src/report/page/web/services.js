// The map of services at the selected instant: who calls whom, and which calls fail.

import { h } from "sim/dom";
import { entryAt, gravity, isTrouble } from "sim/run";
import { colour, freshPen, icon } from "sim/shapes";
import { run, selectItem, state, update } from "sim/state";

/** @param {{ states: Health[] }} of */
function health({ states }) {
  const [, tone, text, fact] = entryAt(states, state.at) ?? [0, "plain", "", null];
  return { tone, text, fact: run.factsByNumber.get(fact) };
}

/**
 * Shows the cause of a state, at the same instant.
 * @param {Item | undefined} item
 * @param {import("sim/run").Fact} fact
 */
const showCause = (item, fact) => update({ item: item?.id ?? "", fact: fact.fact, tab: "Why", pane: "Details" });

/**
 * The arrows as they were last drawn, for clicks.
 * @type {{ path: Path2D, select: () => void }[]}
 */
let drawn = [];

/** @param {Service} caller @param {Arrow} call */
function selectCall(caller, call) {
  const [{ fact }, item] = [health(call), run.item(caller.item)];
  if (fact) showCause(item, fact);
  else if (item) selectItem(item);
}

/** @param {MouseEvent & { target: HTMLElement }} event */
function onclick({ target, clientX, clientY }) {
  const canvas = target.closest(".service") ? null : target.closest(".services")?.querySelector("canvas");
  const pen = canvas?.getContext("2d");
  if (!canvas || !pen) return;
  const origin = canvas.getBoundingClientRect();
  const [x, y] = [clientX - origin.x, clientY - origin.y].map((length) => length * devicePixelRatio);
  pen.lineWidth = 12;
  pen.setLineDash([]);
  drawn.findLast(({ path }) => pen.isPointInStroke(path, x, y))?.select();
}

/** The arrows in trouble as buttons, which a keyboard can reach. */
function troubledCalls() {
  const all = run.page.services;
  /** @type {Map<string, () => void>} */
  const choices = new Map();
  for (const caller of all) {
    for (const call of caller.calls.filter((it) => health(it).fact && isTrouble(health(it)))) {
      choices.set(`${caller.name} → ${all[call.to].name}: ${health(call).text}`, () => selectCall(caller, call));
    }
  }
  const buttons = [...choices].map(([words, select]) => h("button.link", { onclick: select }, words));
  return h("div.row.calls", {}, buttons);
}

/** Whether a call has trouble at any time. The map of services is then shown first. */
export const hasFailingCalls = () =>
  run.page.services.some((it) => it.calls.some((call) => call.states.some(([, tone]) => isTrouble({ tone }))));

export function services() {
  const all = run.page.services;
  const columns = Map.groupBy(
    all.toSorted((a, b) => a.column - b.column || a.row - b.row),
    (service) => service.column,
  );
  return h(
    "div.map",
    {},
    h(
      "div.services",
      { onclick },
      h("canvas", { "aria-hidden": true, after: drawArrows }),
      [...columns.values()].map((column) => h("div.column", {}, column.map(box))),
    ),
    h("small", {}, "Arrows lead from a caller to what it calls. A dashed call is optional, or only inferred."),
    troubledCalls(),
  );
}

/** @param {Service} service */
function box(service) {
  const [now, item, all] = [health(service), run.item(service.item), run.page.services];
  if (!service.name) return h("div.gap", { "data-service": all.indexOf(service) });
  const calls = service.calls.map((call) => `calls ${all[call.to].name}: ${health(call).text}`);
  const title = [now.text ? `${service.name}: ${now.text}` : service.name, ...calls].join("\n");
  const select = () => (now.fact ? showCause(item, now.fact) : item && selectItem(item));
  return h(
    "button.card.service",
    {
      class: `${now.tone} ${item && item.id === state.item ? "selected" : ""}`,
      "data-service": all.indexOf(service),
      "aria-label": title,
      title,
      onclick: select,
    },
    h("div", {}, icon(now), h("b", {}, service.name), service.role && h("em", {}, service.role)),
    h("small", {}, now.text),
  );
}

/** @param {HTMLCanvasElement} canvas */
function drawArrows(canvas) {
  const pen = freshPen(canvas);
  if (!pen) return;
  const origin = canvas.getBoundingClientRect();
  const frames = run.page.services.map((_, position) =>
    (canvas.parentElement?.querySelector(`[data-service="${position}"]`) ?? canvas).getBoundingClientRect(),
  );
  const arrows = run.page.services.flatMap((it, from) =>
    it.calls.map((call) => ({ from, ...call, ...health(call), select: () => selectCall(it, call) })),
  );
  drawn = [];
  pen.translate(-origin.x, -origin.y);
  // Failing calls are drawn last, on top of the others.
  for (const arrow of arrows.sort((a, b) => gravity(a) - gravity(b))) {
    const [from, to] = [frames[arrow.from], frames[arrow.to]];
    const way = to.x > from.x ? 1 : -1;
    const [x0, x1] = way > 0 ? [from.right, to.left] : [from.left, to.right];
    const [y0, y1] = [from, to].map((it) => it.y + it.height * (way > 0 ? 0.5 : 0.8));
    const ink = colour(isTrouble(arrow) ? arrow.tone : "plain");
    Object.assign(pen, { strokeStyle: ink, fillStyle: ink, lineWidth: isTrouble(arrow) ? 2.5 : 1 });
    pen.setLineDash(arrow.isWeak ? [5, 4] : []);
    const path = new Path2D();
    path.moveTo(x0, y0);
    let [x, y] = [x0, y0];
    for (const gap of (way > 0 ? arrow.via : arrow.via.toReversed()).map((it) => frames[it])) {
      const [near, far] = way > 0 ? [gap.left, gap.right] : [gap.right, gap.left];
      const middle = gap.y + gap.height / 2;
      path.bezierCurveTo((x + near) / 2, y, (x + near) / 2, middle, near, middle);
      path.lineTo(far, middle);
      [x, y] = [far, middle];
    }
    path.bezierCurveTo((x + x1) / 2, y, (x + x1) / 2, y1, x1 - 6 * way, y1);
    pen.stroke(path);
    drawn.push({ path, select: arrow.select });
    pen.fill(new Path2D(`M${x1} ${y1}l${-8 * way} -4v8z`));
  }
}
