import assert from "node:assert/strict";
import { request } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { button, find, shows } from "./browser.js";
import { act, serve } from "./server.js";
import { newFolder, sim } from "./sim.js";

/** @param {import("./browser.js").Tab} tab @param {string} name */
const isDisabled = (tab, name) => button(tab, name).and(tab.locator("[aria-disabled=true]")).waitFor();

/**
 * Sends a request to the Docker Engine of a server.
 * @param {string} folder
 * @param {string} path
 * @returns {Promise<void>}
 */
function docker(folder, path, body = {}) {
  const options = { socketPath: join(folder, "docker.sock"), path, method: "POST" };
  return new Promise((resolve, reject) => {
    const sent = request({ ...options, headers: { "Content-Type": "application/json" } }, (response) => {
      const isFine = (response.statusCode ?? 500) < 300;
      response.resume().on("end", () => (isFine ? resolve() : reject(new Error(`${path}: ${response.statusCode}`))));
    });
    sent.on("error", reject).end(path.startsWith("/containers/create") ? JSON.stringify(body) : undefined);
  });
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
    await shows(tab, ".answer", /degraded.*still lacks 2 of 6 pods/);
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

test("a rollout is not blocked while the clock stands, and a harm is not taken back", () =>
  serve([], async (tab, api) => {
    await act(tab, "Deploy a sample app");
    await act(tab, "+1 min");
    await find(tab, "deployment/web");
    await act(tab, "Restart");
    await shows(tab, ".answer .badge", /starting|no harm so far/);
    await act(tab, "+1 min");
    await shows(tab, ".answer .badge", "no harm so far");

    const setImage = (/** @type {string} */ image) =>
      api("/apis/apps/v1/namespaces/default/deployments/web", {
        spec: { template: { spec: { containers: [{ name: "nginx", image }] } } },
      });
    await setImage("NGINX");
    await act(tab, "+1 min", 2);
    await shows(tab, ".answer .badge", /^blocked$/);
    await setImage("nginx:1.27");
    await act(tab, "+1 min", 2);
    await shows(tab, ".answer.bad .badge", /harm|earlier/);
    await act(tab, "Reset");
    await shows(tab, ".answer .badge", "no harm so far");
  }));

test("the page names itself as the client that deletes, and asks before it deletes a workload", () =>
  serve([], async (tab) => {
    await act(tab, "Deploy a sample app");
    await act(tab, "+1 min");
    await find(tab, "pod/web");
    await act(tab, "Delete");
    await shows(tab, ".panel", "marked for deletion");
    await button(tab, /marked for deletion/).click();
    await shows(tab, ".chain", "the client sim-page");

    await find(tab, "deployment/web");
    await tab.getByRole("spinbutton").fill("99999999999");
    await act(tab, "Scale");
    assert.equal(await tab.getByRole("alert").count(), 0);
    await button(tab, "Delete").click();
    await button(tab, "Cancel").click();
    await act(tab, "+1 min");
    await shows(tab, ".lane", "6 available");
    await act(tab, "Delete");
    await isDisabled(tab, "Scale");
  }));

test("a DaemonSet and a CronJob have buttons, and a zone that is off can't be powered off", async () => {
  await serve(["daemon-rollout", "--set=faults=[]"], async (tab) => {
    await act(tab, "+1 min");
    await find(tab, "daemonset/");
    await act(tab, "Restart");
    await find(tab, "zone/a");
    await act(tab, "Power off");
    await isDisabled(tab, "Power off");
    await act(tab, "End the power loss");
    await isDisabled(tab, "End the power loss");
  });
  await serve(["missed-cronjob"], async (tab) => {
    await act(tab, "+1 min");
    await find(tab, "cronjob/");
    await act(tab, "Suspend");
    await isDisabled(tab, "Suspend");
    await act(tab, "Resume");
  });
});

for (const mode of [["--docker"], ["--docker", "--nodes=3"]]) {
  test(`with ${mode.join(" ")}, the host has buttons, and its faults can be ended`, () =>
    serve(mode, async (tab, api, folder) => {
      await act(tab, "+1 min");
      await act(tab, "Play");
      if (mode.length > 1) await docker(folder, "/images/create?fromImage=busybox&tag=latest");
      await docker(folder, "/containers/create?name=job", { Image: "busybox", Cmd: ["sleep", "100000"] });
      await docker(folder, "/containers/job/start");
      await act(tab, "Pause");
      await button(tab, "job: running").click();
      await act(tab, "Run out of memory");
      await act(tab, "+1 min");
      await isDisabled(tab, "Crash");
      await shows(tab, ".answer", "job did not serve");

      await act(tab, "Power off the machine");
      await button(tab, "Docker Engine: down").waitFor();
      await isDisabled(tab, "Power off the machine");
      await act(tab, "Stop the registries");
      await isDisabled(tab, "Stop the registries");
      await find(tab, "fault/ power");
      await act(tab, "End the fault");
      await act(tab, "End all faults");
      await act(tab, "+1 min");
      await button(tab, "Docker Engine: running").waitFor();
      assert.equal((await api("/sim/v1/status")).activeFaults, 0);
    }));
}

test("a slow request shows that the server is busy, and disables the other buttons", () =>
  serve([], async (tab) => {
    const gate = Promise.withResolvers();
    await tab.route("**/sim/v1/advance", (route) => gate.promise.then(() => route.continue()));
    await button(tab, "+1 min").click();
    await shows(tab, "[role=status]", "The server is busy: +1 min");
    await isDisabled(tab, "Power off worker-3");
    gate.resolve(undefined);
    await act(tab, "Power off worker-3");
    await button(tab, "worker-3: Ready, really powered off").waitFor();
  }));
