// The verdict with its figures, and the table of a survey, of savings or of advice.

import { showCase } from "sim/cases";
import { unbroken } from "sim/clock";
import { h } from "sim/dom";
import { badge } from "sim/shapes";
import { run, showAnswer, state, update } from "sim/state";

export function answer() {
  const { answer, figures, leftOut } = run.page;
  const onclick = () => update({ tab: "Summary", pane: "Details" });
  const limits = leftOut.length > 0 && h("p", {}, `${leftOut[0]}. `, h("button.link", { onclick }, "What is left out"));
  const headline = h(
    "button",
    { onclick: showAnswer, title: "Back to the answer" },
    badge(answer),
    " ",
    unbroken(answer.headline),
  );
  const numbers = figures.map((it) => h("div.figure", { class: it.tone }, h("b", {}, it.value), " ", it.label));
  return h(
    "section.pane.answer",
    { class: answer.tone, "aria-label": "Answer" },
    h(
      "div.words",
      {},
      h("h2", {}, headline),
      addresses(),
      answer.lines.map((line) => h("p", {}, line)),
      limits,
    ),
    h("div.figures", {}, numbers),
  );
}

/** The local addresses of published ports and Services, while `sim serve` runs. */
function addresses() {
  const links = (run.page.addresses ?? []).map(([target, url]) =>
    h("li", {}, `${target}: `, h("a", { href: url, target: "_blank", rel: "noreferrer" }, url)),
  );
  return links.length > 0 && h("ul.addresses", { "aria-label": "Local addresses" }, links);
}

/** @param {string[]} texts */
const paragraphs = (texts) => texts.map((text) => h("p", {}, text));

/** @param {Table} data */
export function table({ title, columns, rows }) {
  const head = h(
    "tr",
    {},
    columns.map((column) => h("th", {}, column)),
  );
  const body = rows.flatMap((row, number) => tableRow(row, `${title}/${number}`, columns));
  return h("div.table", { tabindex: 0 }, h("table", {}, h("thead", {}, head), h("tbody", {}, body)));
}

/**
 * A row, and below it its details if the user has opened them.
 * @param {TableRow} row
 * @param {string} id
 * @param {string[]} columns
 */
function tableRow({ tone, cells: [[label], main, ...others], details, code, case: page, isShown }, id, columns) {
  const isOpen = Boolean(state.opened[id] ?? isShown);
  const hasDetails = details.length > 0 || code !== "";
  const toggle = () => update({ opened: { ...state.opened, [id]: hasDetails && !isOpen } });
  const onclick = page !== null && !isShown ? () => showCase(page) : toggle;
  return [
    h(
      "tr",
      { onclick },
      h("td", {}, badge({ label, tone })),
      h("td.main", {}, hasDetails ? h("button", { "aria-expanded": isOpen }, paragraphs(main)) : paragraphs(main)),
      others.map((texts, number) =>
        h("td", { "data-column": texts[0] ? columns[number + 2] : undefined }, paragraphs(texts)),
      ),
    ),
    isOpen &&
      h("tr", {}, h("td.details", { colspan: columns.length }, paragraphs(details), code && h("pre", {}, code))),
  ];
}
