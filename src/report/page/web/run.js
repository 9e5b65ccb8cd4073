// Looks up states and facts in the data of a page.

/** @typedef {{ fact: FactNumber, at: Millis, tone: Tone, text: string, cause?: Fact, item?: Item }} Fact */

/** @type {Tone[]} */
const TONES = ["plain", "good", "busy", "warn", "bad", "fault"];

/** @param {{ tone: Tone }} of */
export const gravity = (of) => TONES.indexOf(of.tone);

/** @param {{ tone: Tone }} of */
export const isTrouble = (of) => gravity(of) >= TONES.indexOf("warn");

/**
 * The last entry of a series that begins at or before a time.
 * @template {[Millis, ...unknown[]]} T
 * @param {T[] | undefined} series
 * @param {Millis} at
 * @returns {T | undefined}
 */
export function entryAt(series, at) {
  if (!series) return undefined;
  let [low, high] = [0, series.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (series[middle][0] <= at) low = middle + 1;
    else high = middle;
  }
  return series[low - 1];
}

/** @param {Item} item @param {Millis} at */
export const truthsAt = (item, at) => item.truths?.filter((it) => it.from <= at && at < (it.until ?? Infinity)) ?? [];

/**
 * The gravest harm of an item at a time. One that ends with the run still holds at that instant.
 * @param {Item} item
 * @param {Millis} at
 * @param {Millis} end
 */
export const reasonAt = (item, at, end) =>
  item.reasons?.find((it) => it.from <= at && (at < it.until || it.until >= end));

export class Run {
  /** @param {Page} page */
  constructor(page) {
    this.page = page;
    this.itemsById = new Map(page.items.map((item) => [item.id, item]));
    this.pods = page.items.filter((item) => item.places);
    /** @type {Map<FactNumber | null, Fact>} */
    this.factsByNumber = new Map();
    const { number, at, cause, item, tone, text } = page.facts;
    number.forEach((fact, row) => {
      const links = { cause: this.factsByNumber.get(cause[row]), item: this.item(item[row]) };
      this.factsByNumber.set(fact, { fact, at: at[row], tone: tone[row], text: text[row], ...links });
    });
    this.facts = [...this.factsByNumber.values()].sort((one, other) => one.at - other.at);
    this.waits = new Map(page.facts.waits);
    this.factsByItem = Map.groupBy(this.facts, (fact) => fact.item);
  }

  /** @param {ItemId | null | undefined} id @returns {Item | undefined} */
  item(id) {
    return this.page.items[id ?? -1];
  }

  /**
   * What the control plane believes. Undefined while the item doesn't exist.
   * @param {Item} item
   * @param {Millis} at
   */
  belief(item, at) {
    const look = entryAt(item.states, at)?.[1];
    return look ? this.page.looks[look] : undefined;
  }

  /**
   * What faults do to the item.
   * @param {Item} item
   * @param {Millis} at
   * @returns {Style | undefined}
   */
  truth(item, at) {
    const all = truthsAt(item, at);
    return all[0] && { ...this.page.looks[all[0].look], label: [...new Set(all.map((it) => it.text))].join(", ") };
  }

  /**
   * The truth, or else the belief.
   * @param {Item} item
   * @param {Millis} at
   */
  style(item, at) {
    return this.truth(item, at) ?? this.belief(item, at);
  }

  /** @param {Item} pod @param {Millis} at */
  nodeOf(pod, at) {
    return this.item(entryAt(pod.places, at)?.[1]);
  }

  /** @param {Item} item */
  factsOf(item) {
    return this.factsByItem.get(item) ?? [];
  }

  /**
   * The latest fact about an item, or about a fault that holds it.
   * @param {Item} item
   * @param {Millis} at
   */
  factAt(item, at) {
    const own = this.factsOf(item).findLast((fact) => fact.at <= at);
    const fault = this.factsByNumber.get(truthsAt(item, at).at(-1)?.fact ?? null);
    return fault && fault.fact > (own?.fact ?? -1) ? fault : own;
  }

  /**
   * A fact after its causes.
   * @param {Fact} fact
   */
  chain(fact) {
    const chain = [fact];
    for (let cause = fact.cause; cause; cause = cause.cause) chain.push(cause);
    return chain.reverse();
  }

  /**
   * All facts that have this one among their causes.
   * @param {Fact} first
   */
  effects(first) {
    const found = new Set([first]);
    for (const fact of this.facts) if (fact.cause && found.has(fact.cause)) found.add(fact);
    return [...found].slice(1);
  }
}
