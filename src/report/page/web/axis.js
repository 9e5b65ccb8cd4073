// The time axis. Positions are fractions of its width, and quiet spans may be folded.

import { countsDays, tick } from "sim/clock";
import { end, run, state, update } from "sim/state";

/** The width of a fold that would cover the whole span, and the most that all folds take. */
const [FOLD, ALL_FOLDS] = [0.24, 0.45];
/** The distances between ticks, in seconds. */
const STEPS = [0.001, 0.01, 0.1, 0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1800, 3600, 10_800, 21_600, 86_400];
/** The least distance between ticks, in pixels. */
const TICK_ROOM = 64;
const SHORTEST_SPAN = 10;

export class Axis {
  constructor() {
    // A live axis grows in steps, so that the lanes hold still between them.
    const [from, until] = state.span ?? [0, state.status ? Math.ceil((end() + 1) / 30_000) * 30_000 : end() || 1];
    const quiet = (state.folds ? run.page.quiet : []).filter(([a, b]) => a > from && b < until);
    const wishes = quiet.map(([a, b]) => FOLD * ((b - a) / (until - from)) ** 0.6);
    const wished = wishes.reduce((sum, wish) => sum + wish, 0);
    const folded = Math.min(wished, ALL_FOLDS);
    /** The width of a millisecond outside of folds. */
    this.scale = (1 - folded) / quiet.reduce((busy, [a, b]) => busy - (b - a), until - from);
    const edges = [from, ...quiet.flat(), until];
    let right = 0;
    this.parts = edges.slice(1).map((edge, index) => {
      const [left, isFold] = [right, index % 2 === 1];
      right += isFold ? (wishes[index >> 1] * folded) / wished : (edge - edges[index]) * this.scale;
      return { from: edges[index], until: edge, left, right, isFold };
    });
    /** Equal for equal axes. */
    this.key = edges.join();
  }

  /** @param {Millis} at */
  position(at) {
    const { from, until, left, right } = this.parts.findLast((part) => part.from <= at) ?? this.parts[0];
    return left + ((at - from) / (until - from)) * (right - left);
  }

  /** @param {number} position */
  time(position) {
    const { from, until, left, right } = this.parts.findLast((part) => part.left <= position) ?? this.parts[0];
    return from + ((position - left) / (right - left)) * (until - from);
  }

  /**
   * Round times outside of folds.
   * @param {number} width in pixels
   */
  ticks(width) {
    const least = (countsDays() ? 1.6 * TICK_ROOM : TICK_ROOM) / width / this.scale / 1000;
    const step = 1000 * (STEPS.find((it) => it >= least) ?? Math.ceil(least / 86_400) * 86_400);
    const ticks = [];
    for (const part of this.parts.filter((it) => !it.isFold)) {
      for (let at = Math.ceil(part.from / step) * step; at <= part.until; at += step) {
        ticks.push({ x: this.position(at) * width, label: tick(at, step) });
      }
    }
    return ticks;
  }

  /**
   * Shows the part between two positions.
   * @param {number} left
   * @param {number} right
   */
  show(left, right) {
    const [from, until] = [Math.max(0, Math.floor(this.time(left))), Math.min(end(), Math.ceil(this.time(right)))];
    if (until - from >= SHORTEST_SPAN) update({ span: from === 0 && until === end() ? null : [from, until] });
  }

  /**
   * @param {number} factor Below 1 it enlarges.
   * @param {number} centre The position that stays.
   */
  zoom(factor, centre = Math.max(0, Math.min(1, this.position(state.at)))) {
    this.show(centre - centre * factor, centre + (1 - centre) * factor);
  }

  /** @param {number} distance */
  pan(distance) {
    const possible = Math.max(this.position(0), Math.min(this.position(end()) - 1, distance));
    if (state.span) this.show(possible, 1 + possible);
  }
}
