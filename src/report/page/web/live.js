// The connection to `sim serve`: follows its run, and sends the user's actions.

import { readAddress } from "sim/address";
import { end, load, run, showAnswer, state, update } from "sim/state";

/** Milliseconds between two requests for news, after one that has failed, and until one is late. */
const [PERIOD, RETRY, PATIENCE] = [100, 3000, 700];

/** The version of the page that is shown. */
let version = 0;
/** The latest request for news. The next one waits for it, so that no old page replaces a newer one. */
let lastRefresh = Promise.resolve();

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

/** Polls for ever. */
export async function follow() {
  const alarm = setTimeout(update, PATIENCE, { isLate: true });
  let pause = PERIOD;
  try {
    if (!document.hidden) await refresh(false);
  } catch (error) {
    update({ outage: /** @type {Error} */ (error).message });
    version = 0;
    pause = RETRY;
  }
  clearTimeout(alarm);
  if (state.isLate) update({ isLate: false });
  setTimeout(follow, pause);
}

/** @param {boolean} isFresh Whether the server must compute the page anew. */
function refresh(isFresh) {
  const next = () => fetchNews(isFresh);
  lastRefresh = lastRefresh.then(next, next);
  return lastRefresh;
}

/** @param {boolean} isFresh */
async function fetchNews(isFresh) {
  const query = new URLSearchParams({ version: String(version), selected: state.item, fresh: String(isFresh) });
  /** @type {{ status: Status, version: number, page: Page | null }} */
  const news = await (await request("GET", `/sim/page/data?${query}`)).json();
  const before = state.status;
  if (news.page) {
    load(news.page);
    version = news.version;
  } else if (!run || JSON.stringify(news.status) === JSON.stringify(before)) {
    return;
  }
  update({ status: news.status, outage: "" });
  if (!before) readAddress();
  else if (before.rewinds !== news.status.rewinds) showAnswer();
  else if (state.follows) update({ at: end() });
}

/** @param {unknown} error */
export const showError = (error) => update({ error: /** @type {Error} */ (error).message });

/**
 * Sends a request that changes the run, and returns to the present. No other is sent until the page shows its effect.
 * @param {Action} action
 */
export async function send({ label, method, path, body }) {
  if (state.task) return;
  update({ task: label, error: "" });
  try {
    await request(method, path, body);
    update({ follows: true, span: null });
    await refresh(true);
  } catch (error) {
    showError(error);
  }
  update({ task: "" });
}

/**
 * An action of `sim ctl`.
 * @param {string} label
 * @param {string} name
 * @returns {Action}
 */
export function control(label, name, fields = {}) {
  const body = JSON.stringify(fields);
  return { label, method: "POST", path: `/sim/v1/${name}`, body, amount: null, question: null, obstacle: null };
}

export async function save() {
  const href = URL.createObjectURL(await (await request("GET", "/sim/page/scenario")).blob());
  Object.assign(document.createElement("a"), { href, download: `${run.page.title}-session.json` }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
