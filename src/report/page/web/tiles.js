// The nodes of a large zone on a canvas, each in the gravest state of itself and its pods.

import { h } from "sim/dom";
import { colour, freshPen, stamp } from "sim/shapes";
import { run, selectItem } from "sim/state";

/** The pixels that the tiles of all zones share. */
const AREA = 125_000;
/** So many tiles that are not well get a mark that is larger than a tile. */
const FEW = 40;

/** @param {import("sim/map").SeenNode[]} nodes @param {Item | undefined} chosen */
export function tiles(nodes, chosen) {
  const all = run.page.zones.reduce((sum, zone) => sum + zone.members.length, 0);
  const size = Math.max(3, Math.min(20, Math.floor(Math.sqrt(AREA / all))));
  const margin = 4;
  let columns = 1;
  const nodeAt = (/** @type {MouseEvent} */ event) => {
    const [column, row] = [event.offsetX, event.offsetY].map((it) => Math.max(0, Math.floor((it - margin) / size)));
    return nodes.at(row * columns + Math.min(column, columns - 1));
  };
  const corner = (/** @type {number} */ index) =>
    [index % columns, Math.floor(index / columns)].map((it) => margin + it * size);
  const after = (/** @type {HTMLCanvasElement} */ canvas) => {
    columns = Math.max(1, Math.floor((canvas.clientWidth - 2 * margin) / size));
    canvas.style.height = `${Math.ceil(nodes.length / columns) * size + 2 * margin}px`;
    const pen = freshPen(canvas);
    if (!pen) return;
    const side = size - Math.ceil(size / 8);
    const marked = [];
    Object.assign(pen, { fillStyle: colour("good"), strokeStyle: colour("text"), globalAlpha: 0.4 });
    for (const [index, node] of nodes.entries()) {
      const [x, y] = corner(index);
      if (node.worst.tone === "good" && node.item !== chosen) pen.fillRect(x, y, side, side);
      else marked.push({ node, x, y });
    }
    pen.globalAlpha = 1;
    const mark = marked.length <= FEW ? Math.max(12, side) : size;
    for (const { node, x, y } of marked) {
      const [left, top] = [x, y].map((it) => it - (mark - side) / 2);
      if (mark > size) pen.clearRect(left, top, mark, mark);
      stamp(pen, node.worst, left, top, mark);
      if (node.item === chosen) pen.strokeRect(left, top, mark, mark);
    }
  };
  return h("canvas.tiles", {
    role: "img",
    "aria-label": "One tile per node. Troubled nodes are listed below, and the search finds all.",
    after,
    onclick: (/** @type {MouseEvent} */ event) => {
      const node = nodeAt(event);
      if (node) selectItem(node.item);
    },
    onmousemove: (/** @type {MouseEvent} */ event) => {
      /** @type {HTMLElement} */ (event.currentTarget).title = nodeAt(event)?.item.name ?? "";
    },
  });
}
