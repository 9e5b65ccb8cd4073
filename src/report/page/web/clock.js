// Times as text.

import { run } from "sim/state";

const DAY = 86_400_000;

/** Whether the run is so long that its sentences name days. */
export const countsDays = () => run.page.end > DAY;

/**
 * As in the sentences: `161.2 s`, or `day 56 08:05:27` in a long run.
 * @param {Millis} at
 */
export function seconds(at) {
  if (!countsDays()) return `${(Math.floor(at / 100) / 10).toFixed(1)} s`;
  return `day ${Math.floor(at / DAY)} ${new Date(at % DAY).toISOString().slice(11, 19)}`;
}

/**
 * The label of a tick, which is exact.
 * @param {Millis} at
 * @param {Millis} step The distance between the ticks.
 */
export function tick(at, step) {
  if (!countsDays()) return step >= 600_000 ? duration(at) : `${at / 1000} s`;
  const day = `day ${Math.floor(at / DAY)}`;
  if (step >= DAY) return day;
  const length = step >= 60_000 ? 5 : step >= 1000 ? 8 : 12;
  return `${day} ${new Date(at % DAY).toISOString().slice(11, 11 + length)}`;
}

/**
 * Keeps each number of seconds in one line with its unit.
 * @param {string} text
 */
export const unbroken = (text) => text.replace(/(\d) s\b/g, "$1\u00a0s");

/** @type {[string, number][]} */
const UNITS = [
  ["d", DAY],
  ["h", 3_600_000],
  ["min", 60_000],
  ["s", 1000],
];

/**
 * The largest units of a length: `4 min 50 s`.
 * @param {Millis} length
 */
export function duration(length, units = 2) {
  const parts = UNITS.map(([unit, size], index) => {
    const amount = Math.floor((length % (UNITS[index - 1]?.[1] ?? Infinity)) / size);
    return amount > 0 && `${amount} ${unit}`;
  });
  return parts.filter(Boolean).slice(0, units).join(" ") || "0 s";
}
