import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { button, find, newFolder, program, shows, sim, visit } from "./browser.js";

/**
 * Opens the page of a paused server.
 * @param {string[]} words
 * @param {(tab: import("./browser.js").Tab, api: (path: string, patch?: object) => Promise<{ digest?: string }>) => Promise<void>} use
 */
async function serve(words, use) {
  const server = spawn(program, ["serve", "--paused", "--no-plots", "--out", newFolder(), ...words]);
  const ended = once(server, "exit");
  try {
    let address = "";
    for await (const line of createInterface(server.stderr)) {
      address = line.split("page: ")[1];
      if (address) break;
    }
    const token = decodeURIComponent(address.split("#token=")[1]);
    const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/merge-patch+json" };
    await visit(address, (tab) => {
      assert(!tab.url().includes("token"));
      return use(tab, async (path, patch) => {
        const request = { method: patch ? "PATCH" : "GET", headers, body: JSON.stringify(patch) };
        return (await fetch(new URL(path, address), request)).json();
      });
    });
  } finally {
    server.kill();
    await ended;
  }
}

/**
 * Clicks a button, and waits for the server's answer.
 * @param {import("./browser.js").Tab} tab
 * @param {string | RegExp} name
 */
async function act(tab, name, times = 1) {
  for (let time = 0; time < times; time++) {
    await Promise.all([tab.waitForResponse((it) => it.request().method() !== "GET"), button(tab, name).click()]);
  }
}

test("kill a node, see the recovery, rewind and save", () =>
  serve([], async (tab, api) => {
    await shows(tab, ".hint", "Deploy a sample app");
    await act(tab, "Deploy a sample app");
    await act(tab, "+1 min");
    await shows(tab, ".lane", "6 available");
    await shows(tab, ".answer", "No harm so far");
    await button(tab, "worker-2: Ready").click();
    await act(tab, "Power off");
    await button(tab, "worker-2: Ready, really powered off").waitFor();
    await shows(tab, ".answer", "still lacks 2 of 6 pods");
    await act(tab, "+1 min", 7);
    await shows(tab, ".answer", /lacked up to 2 of 6 pods for 3\d\d s/);
    await act(tab, "Rewind 1 min", 3);
    await shows(tab, ".answer", "lacks 2 of 6 pods");

    const [download] = await Promise.all([tab.waitForEvent("download"), button(tab, "Save as scenario").click()]);
    const scenario = join(newFolder(), download.suggestedFilename());
    await download.saveAs(scenario);
    const replay = sim(0, "run", scenario, "--no-output");
    assert.match(
      replay.stdout,
      new RegExp(`power loss of worker-2.*digest ${(await api("/sim/v1/status")).digest}`, "s"),
    );
    assert.doesNotMatch(replay.stderr, /journal/);

    await button(tab, /a fault began/).click();
    await act(tab, "Rewind to here");
    await button(tab, "worker-2: Ready").waitFor();
  }));

test("scale, drain against a budget, and see the change of another client", () =>
  serve(["drain", "--set=steps=[]", "--set=expectations=[]"], async (tab, api) => {
    await act(tab, "+1 min");
    await shows(tab, ".lane", "8 available");
    await find(tab, "deployment/web");
    await tab.getByRole("spinbutton").fill("10");
    await act(tab, "Scale");
    const budget = "/apis/policy/v1/namespaces/default/poddisruptionbudgets/web";
    await api(budget, { spec: { maxUnavailable: null, minAvailable: 10 } });
    await act(tab, "+1 min");
    await shows(tab, ".lane", "10 available");
    await button(tab, "worker-1: Ready").click();
    await act(tab, "Drain");
    await shows(tab, ".answer", /drain worker-1.*for the PodDisruptionBudget default\/web/);
    await api(budget, { spec: { minAvailable: 9 } });
    await tab.getByLabel("Speed").selectOption("60");
    await act(tab, "Play");
    await shows(tab, ".card:not(:has(.pod))", "worker-1Cordoned");
    await act(tab, "Pause");
    await api("/api/v1/nodes/worker-1", { spec: { unschedulable: false } });
    await button(tab, "worker-1: Ready").waitFor();
  }));

test("kill etcd's leader and cut off a zone, before the scenario's own fault", () =>
  serve(["node-failure"], async (tab) => {
    await act(tab, "Kill etcd's leader");
    await button(tab, /^etcd-\d: down/).waitFor();
    await act(tab, "+1 min");
    await button(tab, /^etcd-\d: leader/).waitFor();
    await act(tab, "Cut off zone a");
    // The zone has a part of the control plane, and the rest can need minutes to take over.
    await act(tab, "+1 min", 4);
    await tab.reload();
    await button(tab, "worker-1: NotReady, really partitioned").click();
    await act(tab, "End the partition");
    await act(tab, "+1 min", 2);
    await button(tab, "worker-1: Ready").waitFor();
    await button(tab, "worker-3: NotReady, really powered off").waitFor();
  }));
