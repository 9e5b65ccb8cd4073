// Times as text.

/**
 * Truncated to tenths, as in the sentences: `161.2 s`.
 * @param {Millis} at
 */
export const seconds = (at) => `${(Math.floor(at / 100) / 10).toFixed(1)} s`;

/** @type {[string, number][]} */
const UNITS = [
  ["d", 86_400_000],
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
