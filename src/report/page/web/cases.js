// The pages in the file. A check-up has one for each of its cases.

import { load, run, showAnswer, state, update } from "sim/state";

/** Each page as JSON, in gzip and Base64. */
const packed = document.getElementById("data")?.textContent?.split(" ").filter(Boolean) ?? [];

/** A live page has none. */
export const hasData = packed.length > 0;

/** @param {number} wanted An unknown number stands for the first page. */
export async function loadCase(wanted) {
  const number = packed[wanted] ? wanted : 0;
  if (run && number === state.case) return;
  const bytes = Uint8Array.from(atob(packed[number]), (letter) => letter.charCodeAt(0));
  load(await new Response(new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"))).json());
  update({ case: number, opened: {}, lengths: {} });
}

/** @param {unknown} error */
export const showDamage = (error) =>
  update({ outage: `This file is damaged, or the browser is too old for it. ${error}` });

/** @param {number} number */
export const showCase = (number) => loadCase(number).then(showAnswer, showDamage);
