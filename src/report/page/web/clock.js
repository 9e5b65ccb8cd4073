// Times as text.

const DAY = 86_400_000;

/**
 * Truncated to tenths, as in the sentences: `161.2 s`. After the first day: `day 56 08:05:27`.
 * @param {Millis} at
 */
export function seconds(at) {
  if (at <= DAY) return `${(Math.floor(at / 100) / 10).toFixed(1)} s`;
  return `day ${Math.floor(at / DAY)} ${new Date(at % DAY).toISOString().slice(11, 19)}`;
}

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
