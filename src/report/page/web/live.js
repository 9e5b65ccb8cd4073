// The connection to `sim serve`: follows its run, and sends the user's actions.

import { h } from "sim/dom";
import { end, load, readFragment, run, showAnswer, state, update } from "sim/state";

/** Milliseconds between two requests for news, and after one that has failed. */
const [PERIOD, RETRY] = [100, 3000];

/** @param {string} method @param {string} path @param {string} [body] */
async function request(method, path, body) {
  const headers = {
    Authorization: `Bearer ${sessionStorage.getItem("token")}`,
    "Content-Type": method === "PATCH" ? "application/merge-patch+json" : "application/json",
  };
  const response = await fetch(path, { method, headers, body }).catch(() => {
    throw new Error("The server does not answer. If it has stopped, its folder has report.html.");
  });
  if (response.status === 401) throw new Error("Open the address that sim serve has printed: it has the token.");
  if (!response.ok) throw new Error((await response.json()).message);
  return response;
}

/** Moves the token out of the address, which people copy and show. */
export function takeToken() {
  const token = new URLSearchParams(location.hash.slice(1)).get("token");
  if (!token) return;
  sessionStorage.setItem("token", token);
  history.replaceState(null, "", location.pathname);
}

/**
 * Polls for ever.
 * @param {number} version That of the page which is shown.
 */
export async function follow(version = 0) {
  try {
    const next = document.hidden ? version : await refresh(version);
    setTimeout(follow, PERIOD, next);
  } catch (error) {
    update({ outage: /** @type {Error} */ (error).message });
    setTimeout(follow, RETRY, 0);
  }
}

/**
 * Returns the version that is shown afterwards.
 * @param {number} known
 */
async function refresh(known) {
  const query = new URLSearchParams({ version: String(known), selected: state.item });
  /** @type {{ status: Status, version: number, page: Page | null }} */
  const { status, version, page } = await (await request("GET", `/sim/page/data?${query}`)).json();
  const before = state.status;
  if (page) load(page);
  else if (!run || JSON.stringify(status) === JSON.stringify(before)) return known;
  update({ status, outage: "" });
  if (!before) readFragment();
  else if (before.rewinds !== status.rewinds) showAnswer();
  else if (state.follows) update({ at: end() });
  return page ? version : known;
}

/** @param {Error} error */
const showError = (error) => update({ error: error.message });

/**
 * Sends a request that changes the run, and returns to the present.
 * @param {string} method
 * @param {string} path
 * @param {string} body
 */
function send(method, path, body) {
  return request(method, path, body).then(() => update({ error: "", follows: true, at: end(), span: null }), showError);
}

/**
 * An action of `sim ctl`.
 * @param {string} action
 */
export const control = (action, fields = {}) => send("POST", `/sim/v1/${action}`, JSON.stringify(fields));

const SAVED = "The file has your manifests with their variables, but no values of Secrets";

async function save() {
  const href = URL.createObjectURL(await (await request("GET", "/sim/page/scenario")).blob());
  Object.assign(document.createElement("a"), { href, download: `${run.page.title}-session.json` }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/** @param {Action} action */
export function actionButton({ label, method, path, body, amount }) {
  const onsubmit = (/** @type {SubmitEvent & { target: HTMLFormElement }} */ event) => {
    event.preventDefault();
    const input = event.target.querySelector("input");
    update({ hasActed: run.pods.length > 0 });
    send(method, path, input ? body.replace("$amount", String(input.valueAsNumber)) : body);
  };
  const input =
    amount !== null && h("input", { type: "number", min: 0, required: "", value: amount, "aria-label": label });
  return h("form", { onsubmit, key: label }, input, h("button.tool", {}, label));
}

export function liveBar() {
  const { actions } = run.page;
  const hint = `Try “${actions[0].label}”, then “+1 min” a few times. Each node has buttons, too.`;
  return h(
    "section.row.actions",
    { "aria-label": "Actions" },
    actions.map(actionButton),
    !state.hasActed && h("p.hint", {}, hint),
    h("button.tool.last", { title: SAVED, onclick: () => save().catch(showError) }, "Save as scenario"),
  );
}
