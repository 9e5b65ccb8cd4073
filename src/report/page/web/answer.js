// The verdict with its figures, and the table of a survey.

import { h } from "sim/dom";
import { badge } from "sim/shapes";
import { run, showAnswer, update } from "sim/state";

export function answer() {
  const { answer, figures, leftOut } = run.page;
  const onclick = () => update({ tab: "Summary", pane: "Details" });
  const limits = leftOut.length > 0 && h("p", {}, `${leftOut[0]}. `, h("button.link", { onclick }, "What is left out"));
  const headline = h(
    "button",
    { onclick: showAnswer, title: "Back to the answer" },
    badge(answer),
    " ",
    answer.headline,
  );
  const numbers = figures.map((it) => h("div.figure", { class: it.tone }, h("b", {}, it.value), " ", it.label));
  return h(
    "section.pane.answer",
    { class: answer.tone, "aria-label": "Answer" },
    h(
      "div.words",
      {},
      h("h2", {}, headline),
      answer.lines.map((line) => h("p", {}, line)),
      limits,
    ),
    h("div.figures", {}, numbers),
  );
}

/** @param {Table} data */
export function table({ columns, rows }) {
  const cell = (/** @type {string[]} */ paragraphs) =>
    h(
      "td",
      {},
      paragraphs.map((text) => h("p", {}, text)),
    );
  const head = h(
    "tr",
    {},
    columns.map((column) => h("th", {}, column)),
  );
  const body = rows.map(([tone, [[label], ...cells]]) =>
    h("tr", {}, h("td", {}, badge({ label, tone })), cells.map(cell)),
  );
  return h("div.table", { tabindex: 0 }, h("table", {}, h("thead", {}, head), h("tbody", {}, body)));
}
