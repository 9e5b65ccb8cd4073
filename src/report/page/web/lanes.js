// The timeline: a ruler, and a tree of lanes below it.

import { Axis } from "sim/axis";
import { seconds } from "sim/clock";
import { h } from "sim/dom";
import { paint } from "sim/paint";
import { entryAt } from "sim/run";
import { limited } from "sim/sentences";
import { icon } from "sim/shapes";
import { end, explain, run, seek, selectItem, state, update } from "sim/state";

/** A shorter drag is a click. */
const LEAST_DRAG = 0.01;
/** A click this near to a harm means that harm. */
const NEAR = 0.005;
const NUMBERS = new Intl.NumberFormat("en", { maximumFractionDigits: 2 });

/**
 * The positions between which the user drags.
 * @type {[number, number] | null}
 */
let drag = null;

/** @param {MouseEvent} event */
const position = (event) => event.offsetX / /** @type {Element} */ (event.currentTarget).clientWidth;

/** @param {PointerEvent} event */
const capture = (event) => /** @type {Element} */ (event.currentTarget).setPointerCapture(event.pointerId);

export function lanes() {
  const axis = new Axis();
  const cursor = h("div.cursor", { style: `left:${100 * axis.position(state.at)}%` });
  const brush = drag && `left:${100 * Math.min(...drag)}%;right:${100 - 100 * Math.max(...drag)}%`;
  const overlay = h("div.overlay", {}, cursor, brush && h("div.brush", { style: brush }));
  return h("div.lanes", {}, h("div.rows", {}, ruler(axis), overlay, rows(run.page.lanes, axis, [])));
}

/** @param {Axis} axis */
function ruler(axis) {
  const scrub = (/** @type {PointerEvent} */ event) => {
    if (event.buttons !== 1) return;
    capture(event);
    seek(axis.time(Math.max(0, Math.min(1, position(event)))));
  };
  const slider = h("canvas", {
    role: "slider",
    tabindex: 0,
    "aria-label": "Time",
    "aria-valuemax": end(),
    "aria-valuenow": state.at,
    "aria-valuetext": seconds(state.at),
    onpointerdown: scrub,
    onpointermove: scrub,
    after: (/** @type {HTMLCanvasElement} */ canvas) => paint(canvas, axis),
  });
  const zoom = [
    h("button.tool", { "aria-label": "Zoom in", onclick: () => axis.zoom(0.5) }, "+"),
    h("button.tool", { "aria-label": "Zoom out", onclick: () => axis.zoom(2) }, "−"),
    state.span && h("button.tool", { onclick: () => update({ span: null }) }, "Fit"),
  ];
  return h("div.lane.ruler", {}, h("div.label", {}, zoom), slider);
}

/**
 * @param {Lane[]} all
 * @param {Axis} axis
 * @param {string[]} above The labels of their groups.
 * @returns {import("sim/dom").Child[]}
 */
function rows(all, axis, above) {
  const [shown, more] = limited(`lanes ${above}`, all, above.length > 0 ? 12 : all.length);
  const views = shown.flatMap((lane) => {
    const path = [...above, lane.label];
    const isOpen = state.opened[path.join()] ?? lane.open;
    return [row(lane, axis, path, isOpen), ...(isOpen ? rows(lane.children, axis, path) : [])];
  });
  return [...views, more];
}

/** @param {Lane} lane @param {Axis} axis @param {string[]} path @param {boolean} isOpen */
function row(lane, axis, path, isOpen) {
  const item = run.item(lane.item);
  const style = item && run.style(item, state.at);
  const toggle = () => update({ opened: { ...state.opened, [path.join()]: !isOpen } });
  const opener = { "aria-expanded": isOpen, "aria-label": `Lanes of ${lane.label}`, onclick: toggle };
  const values = lane.curves.flatMap(({ label, tone, stroke, points }) => {
    const value = entryAt(points, state.at)?.[1];
    if (stroke === "hatch" && !value) return [];
    return h(
      "span.value",
      { class: `${tone} ${stroke}` },
      `${value === undefined ? "–" : NUMBERS.format(value)} ${label}`,
    );
  });
  const name = h(
    item ? "button.name" : "div.name",
    { title: [lane.label, style?.label].filter(Boolean).join(": "), onclick: item ? () => selectItem(item) : toggle },
    h("span", {}, lane.label, h("small", {}, lane.note)),
    values.length > 0 && h("span.values", {}, values),
  );
  const mark = lane.children.length > 0 ? h("button.mark", opener) : h("span.mark", {}, style && icon(style));
  return h(
    "div.lane",
    {
      class: `${values.length > 0 ? "tall" : item?.truths ? "double" : ""} ${item?.id === state.item ? "selected" : ""}`,
    },
    h("div.label", { style: `--depth:${path.length - 1}` }, mark, name),
    track(lane, axis),
  );
}

/**
 * The time of a harm that is just beside a position. A short one is thinner than the pointer.
 * @param {Item | undefined} item
 * @param {Axis} axis
 * @param {number} position
 */
function nearestHarm(item, axis, position) {
  const time = axis.time(position);
  const times = item?.reasons?.map(({ from, until }) => Math.max(from, Math.min(until - 1, time))) ?? [];
  const distance = (/** @type {Millis} */ at) => Math.abs(axis.position(at) - position);
  return times.filter((at) => distance(at) < NEAR).sort((one, other) => distance(one) - distance(other))[0];
}

/**
 * A click asks why the lane is as it is there, and a drag chooses a span.
 * @param {Lane} lane
 * @param {Axis} axis
 */
function track(lane, axis) {
  const setDrag = (/** @type {typeof drag} */ positions) => {
    drag = positions;
    update();
  };
  return h("canvas", {
    "aria-hidden": true,
    after: (/** @type {HTMLCanvasElement} */ canvas) => paint(canvas, axis, lane),
    onpointerdown: (/** @type {PointerEvent} */ event) => {
      capture(event);
      setDrag([position(event), position(event)]);
    },
    onpointermove: (/** @type {PointerEvent} */ event) => drag && setDrag([drag[0], position(event)]),
    onpointercancel: () => setDrag(null),
    onpointerup: () => {
      if (!drag) return;
      const [left, right, item] = [Math.min(...drag), Math.max(...drag), run.item(lane.item)];
      setDrag(null);
      if (right - left >= LEAST_DRAG) return axis.show(left, right);
      explain(item, nearestHarm(item, axis, left) ?? axis.time(left));
    },
    onwheel: (/** @type {WheelEvent} */ event) => {
      if (!event.ctrlKey && !event.metaKey) return;
      event.preventDefault();
      axis.zoom(event.deltaY > 0 ? 1.2 : 1 / 1.2, position(event));
    },
  });
}
