// Play, pause and speed. In a file they move the instant, and on a live page the server's clock.

import { Axis } from "sim/axis";
import { countsDays, duration, seconds } from "sim/clock";
import { h } from "sim/dom";
import { control, send } from "sim/live";
import { icon } from "sim/shapes";
import { end, run, seek, state, update } from "sim/state";

const SPEEDS = [1, 10, 30, 60, 600];
/** Milliseconds in which a playback crosses a fold. */
const FOLD_TIME = 700;

let frame = 0;

export function togglePlay() {
  if (state.status) return send(state.status.paused ? control("Play", "resume") : control("Pause", "pause"));
  if (state.at >= end()) seek(0);
  update({ isPlaying: !state.isPlaying });
  cancelAnimationFrame(frame);
  advance(performance.now());
}

/** @param {number} last The wall time of the frame before. */
function advance(last) {
  if (!state.isPlaying) return;
  const now = performance.now();
  const fold = new Axis().parts.find((part) => part.isFold && part.from <= state.at && state.at < part.until);
  const speed = Math.max(state.speed, fold ? (fold.until - fold.from) / FOLD_TIME : 0);
  seek(Math.min(state.at + (now - last) * speed, fold?.until ?? Infinity));
  update({ isPlaying: state.at < end() });
  frame = requestAnimationFrame(() => advance(now));
}

/** @param {string} label @param {"folds" | "problemsOnly"} field */
export function checkbox(label, field) {
  const onchange = () => update({ [field]: !state[field] });
  return h("label.last", {}, h("input", { type: "checkbox", checked: state[field], onchange }), label);
}

/**
 * Whether a click is the second of a double click. That is never a second choice.
 * @param {MouseEvent} event
 */
export const isRepeated = (event) => event.detail > 1;

export function transport() {
  const { status } = state;
  const [isPlaying, speed] = status ? [!status.paused, status.speed] : [state.isPlaying, state.speed];
  const onchange = (/** @type {{ target: HTMLSelectElement }} */ { target }) => {
    if (!status) update({ speed: Number(target.value) });
    else if (state.task) target.value = String(speed);
    else send(control("Speed", "speed", { speed: target.value }));
  };
  const options = [...new Set([...SPEEDS, speed])].map((value) =>
    h("option", { value }, value === "max" ? value : `${value}×`),
  );
  const onclick = (/** @type {MouseEvent} */ event) => isRepeated(event) || togglePlay();
  const symbol = icon({ tone: "plain", shape: isPlaying ? "pause" : "play" });
  return h(
    "div.row.transport",
    {},
    h("button.tool.play", { "aria-label": isPlaying ? "Pause" : "Play", onclick }, symbol),
    h("select", { "aria-label": "Speed", value: speed, onchange }, options),
    h(
      "span.now",
      {},
      h("b", { role: "timer" }, seconds(state.at)),
      state.at >= 60_000 && !countsDays() && h("small", {}, duration(state.at)),
    ),
    !status && run.page.quiet.length > 0 && checkbox("Fold quiet time", "folds"),
  );
}
