// Draws the ruler and the lanes of the timeline.

import { duration } from "sim/clock";
import { gravity, isTrouble } from "sim/run";
import { colour, freshPen, stamp } from "sim/shapes";
import { end, run, state } from "sim/state";

/** @typedef {import("sim/axis").Axis} Axis */

/**
 * What each canvas shows.
 * @type {WeakMap<HTMLCanvasElement, [object, string]>}
 */
const painted = new WeakMap();

/**
 * Draws a lane, or else the ruler, unless the canvas has it.
 * @param {HTMLCanvasElement} canvas
 * @param {Axis} axis
 * @param {Lane} [lane]
 */
export function paint(canvas, axis, lane) {
  const subject = lane ?? run;
  const key = [axis.key, canvas.clientWidth, canvas.clientHeight, devicePixelRatio, state.isDark, end()].join();
  const last = painted.get(canvas);
  if (last?.[0] === subject && last[1] === key) return;
  painted.set(canvas, [subject, key]);
  const pen = freshPen(canvas);
  if (!pen) return;
  const painter = new Painter(pen, axis);
  const item = run.item(lane?.item);
  painter.ground();
  if (!lane) painter.ruler();
  else if (lane.curves.length > 0) painter.curves(lane.curves);
  else if (item?.states) painter.states(item);
  else painter.overview(lane);
}

class Painter {
  /** @param {CanvasRenderingContext2D} pen @param {Axis} axis */
  constructor(pen, axis) {
    this.pen = pen;
    this.axis = axis;
    this.width = pen.canvas.clientWidth;
    this.height = pen.canvas.clientHeight;
  }

  /** @param {Millis} at */
  x(at) {
    return Math.max(-20, Math.min(this.width + 20, this.axis.position(at) * this.width));
  }

  /** @param {string} name @param {number} alpha */
  ink(name, alpha = 1) {
    return Object.assign(this.pen, { fillStyle: colour(name), strokeStyle: colour(name), globalAlpha: alpha });
  }

  folds() {
    const folds = this.axis.parts.filter((part) => part.isFold);
    return folds.map(({ from, until }) => ({ left: this.x(from), right: this.x(until), length: until - from }));
  }

  ground() {
    for (const { x } of this.axis.ticks(this.width)) this.ink("line", 0.6).fillRect(Math.round(x), 0, 1, this.height);
    for (const { left, right } of this.folds()) this.ink("plain", 0.08).fillRect(left, 0, right - left, this.height);
  }

  /** Times above a histogram of the facts. */
  ruler() {
    const { pen, height } = this;
    const length = (/** @type {string} */ text) => pen.measureText(text).width;
    let free = 0;
    for (const { x, label } of this.axis.ticks(this.width)) {
      if (x < free || x + length(label) + 4 > this.width) continue;
      this.ink("faint").fillText(label, x + 4, 9);
      free = x + length(label) + 8;
    }
    for (const [column, facts] of Map.groupBy(run.facts, (fact) => Math.floor(this.x(fact.at) / 4))) {
      const size = Math.min(16, 3 + 2 * Math.log2(facts.length));
      const { tone } = facts.reduce((a, b) => (gravity(b) > gravity(a) ? b : a));
      this.ink(tone, 0.8).fillRect(column * 4, height - size, 3, size);
    }
    for (const { left, right, length: folded } of this.folds()) {
      const label = [2, 1].map((units) => `‹ ${duration(folded, units)} ›`).find((it) => length(it) < right - left);
      if (label) this.ink("faint").fillText(label, (left + right - length(label)) / 2, 21);
    }
  }

  /** @param {Item} item */
  spans({ states = [] }) {
    const spans = states.map(([from, look], index) => ({ from, until: states[index + 1]?.[0] ?? end(), look }));
    return spans.filter((span) => span.look);
  }

  /**
   * The belief, and below it the truth.
   * @param {Item} item
   */
  states(item) {
    const { looks } = run.page;
    const size = item.truths ? (this.height - 7) / 2 : this.height - 8;
    for (const { from, until, look } of this.spans(item)) this.bar(from, until, looks[look], item.truths ? 3 : 4, size);
    const [only, second] = this.spans(item);
    if (only && !second && this.x(only.until) - this.x(only.from) < 17) this.caption(item.name, only.from, only.until);
    for (const { from, until, look, text } of item.truths ?? []) {
      this.bar(from, until ?? end(), { ...looks[look], label: `really ${text}` }, size + 4, size);
    }
  }

  /**
   * @param {Millis} from
   * @param {Millis} until
   * @param {Style} style
   * @param {number} top
   * @param {number} size
   */
  bar(from, until, style, top, size) {
    if (this.x(until) < 0) return;
    const left = Math.max(0, this.x(from));
    const width = Math.max(2, this.x(until) - left);
    this.ink(style.tone, style.tone === "good" ? 0.15 : 0.22).fillRect(left, top, width, size);
    this.ink(style.tone).fillRect(left, top, 2, size);
    if (width > 17) stamp(this.pen, style, left + 6, top + size / 2 - 4.5, 9);
    if (width > 24 + this.pen.measureText(style.label).width) {
      this.ink("text").fillText(style.label, left + 20, top + size / 2 + 0.5);
    }
  }

  /**
   * Names a bar that is too short for a label, on the side with more room.
   * @param {string} text
   * @param {Millis} from
   * @param {Millis} until
   */
  caption(text, from, until) {
    const [left, right] = [this.x(from), this.x(until)];
    if (right < 0 || left > this.width) return;
    const x = left < this.width / 2 ? right + 8 : left - 6 - this.pen.measureText(text).width;
    this.ink("faint").fillText(text, x, this.height / 2);
  }

  /**
   * The gravest state of the lanes below, which is also the thickest.
   * @param {Lane} group
   */
  overview(group) {
    /** @type {(lane: Lane) => Item[]} */
    const items = (lane) => [run.item(lane.item) ?? [], ...lane.children.map(items)].flat();
    /** @type {{ from: Millis, until: Millis, tone: Tone }[]} */
    const spans = items(group).flatMap((item) => this.spans(item).map((it) => ({ ...it, ...run.page.looks[it.look] })));
    for (const { tone, points } of group.children.flatMap((lane) => lane.curves).filter(isTrouble)) {
      points.forEach(([from, value], index) => {
        if (value > 0) spans.push({ from, until: points[index + 1]?.[0] ?? end(), tone });
      });
    }
    for (const span of spans.sort((a, b) => gravity(a) - gravity(b))) {
      const [left, size] = [this.x(span.from), Math.max(2, 2 * gravity(span))];
      this.ink(span.tone).fillRect(left, (this.height - size) / 2, Math.max(2, this.x(span.until) - left), size);
    }
  }

  /** @param {Curve[]} curves */
  curves(curves) {
    const { pen } = this;
    const most = Math.max(0, ...curves.flatMap((curve) => curve.points.map(([, value]) => value))) || 1;
    const y = (/** @type {number} */ value) => this.height - 3 - (value / most) * (this.height - 9);
    const paths = curves.map(({ points }) => {
      const line = new Path2D();
      points.forEach(([at, value], index) => {
        line.lineTo(this.x(at), y(value));
        line.lineTo(this.x(points[index + 1]?.[0] ?? end()), y(value));
      });
      const area = new Path2D(line);
      area.lineTo(this.x(end()), y(0));
      area.lineTo(this.x(points[0]?.[0] ?? end()), y(0));
      return { line, area };
    });
    curves.forEach(({ tone, stroke }, index) => {
      const { line, area } = paths[index];
      pen.save();
      // A value of zero has no line.
      pen.clip(new Path2D(`M0 0H${this.width}V${y(0) - 1}H0z`));
      pen.lineWidth = stroke === "target" ? 1 : 1.5;
      pen.setLineDash({ target: [5, 3], line: [2, 2], area: [], hatch: [] }[stroke]);
      if (stroke === "area") this.ink(tone, 0.17).fill(area);
      if (stroke === "hatch") this.hatch(area, tone);
      else this.ink(tone).stroke(line);
      if (stroke === "target") {
        const above = new Path2D(paths[0].area);
        above.rect(0, 0, this.width, this.height);
        pen.clip(above, "evenodd");
        this.hatch(area, "bad");
      }
      pen.restore();
    });
  }

  /** @param {Path2D} area @param {Tone} tone */
  hatch(area, tone) {
    const lines = new Path2D();
    for (let x = -this.height; x < this.width; x += 6) {
      lines.moveTo(x, this.height);
      lines.lineTo(x + this.height, 0);
    }
    this.pen.clip(area);
    this.pen.setLineDash([]);
    this.ink(tone, 0.18).fill(area);
    this.ink(tone, 0.8).stroke(lines);
  }
}
