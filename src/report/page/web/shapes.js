// The shapes and colours of states, for elements and canvases.

import { h } from "sim/dom";
import { state } from "sim/state";

const SIZE = 14;
const DISC = "M1 7a6 6 0 1 0 12 0a6 6 0 1 0-12 0z";

/** @type {Record<Shape, string>} */
const PATHS = {
  dot: DISC,
  ring: `${DISC}M3 7a4 4 0 1 1 8 0a4 4 0 1 1-8 0z`,
  half: `${DISC}M7 2.7a4.3 4.3 0 0 1 0 8.6z`,
  triangle: "M7 .8L13.8 12.8H.2z",
  diamond: "M7 0l7 7-7 7-7-7z",
  square: "M1.5 1.5h11v11h-11z",
  cross: "M3 .8l4 4 4-4L13.2 3l-4 4 4 4-2.2 2.2-4-4-4 4L.8 11l4-4-4-4z",
  bar: "M1 5h12v4H1z",
  check: "M.5 7.5l1.8-1.8 3 3 6.4-6.5 1.8 1.8-8.2 8.3z",
  star: "M7 0l2 4.6 5 .5-3.7 3.4 1 5L7 11l-4.3 2.5 1-5L0 5.1l5-.5z",
  bolt: "M9 0L1.5 8.2H6L5 14l7.5-8.4H8z",
  pause: "M2 1.5h3.7v11H2zM8.3 1.5H12v11H8.3z",
  hourglass: "M1.5 1h11L8 7l4.5 6h-11L6 7z",
  down: "M4.5 1h5v5h4L7 13.5.5 6h4z",
  play: "M2.5 1L13 7 2.5 13z",
};

/** @type {Record<Tone, Shape>} */
const OF_TONE = { plain: "ring", good: "check", busy: "play", warn: "diamond", bad: "triangle", fault: "bolt" };

/** @param {{ tone: Tone, shape?: Shape }} style */
export const icon = ({ tone, shape = OF_TONE[tone] }) =>
  h("i.icon", { class: tone, style: `clip-path:path("${PATHS[shape]}")` });

/** @param {{ label: string, tone: Tone, shape?: Shape }} style */
export const badge = (style) => h("span.badge", { class: style.tone }, icon(style), style.label);

/** @type {Record<string, string>} */
const colours = {};

/**
 * The value of a variable of the style sheet.
 * @param {string} name
 */
export function colour(name) {
  const key = `${state.isDark} ${name}`;
  colours[key] ??= getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);
  return colours[key];
}

const outlines = Object.fromEntries(Object.entries(PATHS).map(([shape, path]) => [shape, new Path2D(path)]));

/**
 * @param {CanvasRenderingContext2D} pen
 * @param {Style} style
 * @param {number} x
 * @param {number} y
 * @param {number} size
 */
export function stamp(pen, style, x, y, size) {
  pen.save();
  pen.transform(size / SIZE, 0, 0, size / SIZE, x, y);
  pen.fillStyle = colour(style.tone);
  pen.fill(outlines[style.shape]);
  pen.restore();
}

/**
 * Clears a canvas, and returns a pen that takes CSS pixels. Null while it is hidden.
 * @param {HTMLCanvasElement} canvas
 */
export function freshPen(canvas) {
  const { clientWidth, clientHeight } = canvas;
  const pen = clientWidth > 0 ? canvas.getContext("2d") : null;
  if (!pen) return null;
  const [width, height] = [clientWidth, clientHeight].map((length) => Math.round(length * devicePixelRatio));
  if (canvas.width !== width || canvas.height !== height) Object.assign(canvas, { width, height });
  pen.reset();
  pen.scale(devicePixelRatio, devicePixelRatio);
  pen.font = `11px ${colour("font")}`;
  pen.textBaseline = "middle";
  return pen;
}
