import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { button, find, shows, visit } from "./browser.js";
import { newFolder, report, repository, sim } from "./sim.js";

const nodeFailure = report(0, "run", "node-failure");
const survey = report(1, ..."whatif tests/dumps/web-shop/dump.yaml.gz --complete --each node --seed 1".split(" "));

test("the page opens at the gravest harm, with its causes", () =>
  visit(nodeFailure, async (tab) => {
    await shows(tab, ".answer", /requests to default\/web failed.*power loss of worker-3.*2 of 10 pods for 348 s/);
    await shows(tab, ".chain", /power loss of worker-3.*requests to default\/web failed/);
    assert.equal(await tab.getByRole("button", { name: /^etcd-\d: follower/ }).count(), 2);
  }));

test("the causes of a replacement pod lead to the fault, which the control plane has not noticed", () =>
  visit(`${nodeFailure}#item=&at=463000`, async (tab) => {
    await find(tab, "pod starting");
    await tab.getByRole("tab", { name: "Events" }).click();
    await shows(tab, ".panel", "Successfully assigned");
    await tab.getByRole("tab", { name: "Describe" }).click();
    await shows(tab, "pre", /Controlled By:\s+ReplicaSet/);
    await tab.getByRole("tab", { name: "Story" }).click();
    await button(tab, /was created/).click();
    await shows(tab, ".chain", /NoExecute.*marked for deletion.*was created/);
    await tab.locator(".chain button").first().click();
    await shows(tab, ".inspector h2", "Fault power loss of worker-3");
    await shows(tab, "[aria-label='What followed']", "the kubelet of worker-3 stopped");
    await button(tab, "worker-3: Ready, really powered off").waitFor();
    await tab.goBack();
    await shows(tab, ".inspector h2", "Pod web-");
  }));

test("the map of services shows a failure spread from a slow callee, and end", () =>
  visit(`${report(0, "run", "slow-callee")}#item=&at=90000`, async (tab) => {
    await shows(tab, ".service.warn", /ranking.*responds slowly/);
    await shows(tab, ".service.bad", /trusting.*requests fail/);
    await shows(tab, ".service.good", "wary");
    await tab.keyboard.press("End");
    await shows(tab, ".service.good", "trusting");
  }));

test("keys move in time and along causes, and the address keeps the view", () =>
  visit(nodeFailure, async (tab) => {
    await button(tab, /was no longer ready|were no longer ready/).click();
    await tab.keyboard.type("cw");
    await tab.waitForURL(/node%2Fworker-3.*from=/);
    await tab.reload();
    await shows(tab, ".chain li:last-child", "worker-3 became Ready=Unknown");
    await button(tab, "Fit").waitFor();
    await tab.keyboard.press("Home");
    await shows(tab, "[role=timer]", /^0.0 s/);
    await tab.keyboard.press("Space");
    await button(tab, /^web-.*: Ready$/).waitFor();
    await tab.keyboard.press("End");
    await button(tab, /^worker-3: NotReady/).focus();
    await tab.keyboard.press("ArrowDown");
    await tab.keyboard.press("Enter");
    await shows(tab, ".conclusion", "Still Terminating");
    await tab.keyboard.press("?");
    await button(tab, "Close").click();
    await tab.locator("dialog").waitFor({ state: "hidden" });
  }));

test("a click on a lane shows why it is as it is there", () =>
  visit(nodeFailure, async (tab) => {
    await tab.getByLabel("Fold quiet time").uncheck();
    await tab
      .locator(".lane", { hasText: /^worker-3$/ })
      .locator("canvas")
      .click();
    await shows(tab, "[role=timer]", /^(299|300)\./);
    await shows(tab, ".chain", /power loss.*NoExecute/);
  }));

test("a survey has its table, and both runs of the gravest case", () =>
  visit(survey, async (tab) => {
    await shows(tab, "tbody tr", /blocked.*PodDisruptionBudget shop\/search needs 1 of 1/);
    await shows(tab, ".chain", /drain general-b-m4t9d.*eviction refused/);
    await tab.keyboard.press("End");
    await shows(tab, ".lane", /pods to evict1 with the change5 without/);
    await tab.getByRole("tab", { name: "Map" }).click();
    await button(tab, "general-b-m4t9d: Cordoned").waitFor();
  }));

test("a click on a row of a check-up shows its case and its patch", () =>
  visit(report(1, "whatif", "tests/whatif/fragile.yaml"), async (tab) => {
    await shows(tab, ".answer", /one case: drain worker/);
    await tab.getByRole("button", { name: "default/web" }).first().click();
    await shows(tab, "td.details", /node drain: .*PodDisruptionBudget/);
    await tab.getByRole("tab", { name: /Fixes/ }).click();
    await tab.getByRole("button", { name: /Can default.api run twice/ }).click();
    await shows(tab, "td.details", /replicas: 2/);
    await tab.getByRole("button", { name: /has no ready endpoint/ }).click();
    await shows(tab, ".answer", /one case: lose /);
    await shows(tab, "td.details", /--accept outage/);
  }));

test("one file has all cases of a check-up, and Back returns from each", () => {
  const folder = newFolder();
  sim(1, "whatif", "tests/whatif/fragile.yaml", "--out", folder);
  return visit(report(0, "view", folder, "--no-open"), async (tab) => {
    await tab.getByRole("tab", { name: /Fixes/ }).click();
    await tab.getByRole("button", { name: /has no ready endpoint/ }).click();
    await shows(tab, ".answer", /one case: lose /);
    await tab.reload();
    await shows(tab, ".answer", /one case: lose /);
    await tab.goBack();
    await shows(tab, ".answer", /one case: drain worker/);
    await shows(tab, ".cluster [aria-selected=true]", "Fixes");
  });
});

test("Back undoes the choice of an object, a search result, a tab and a line of the summary", () =>
  visit(nodeFailure, async (tab) => {
    const choices = [
      () => button(tab, /^worker-1: /).click(),
      () => find(tab, "deployment/web"),
      () => tab.getByRole("tab", { name: "Summary" }).click(),
      () => tab.locator("[aria-label=Harms] button").last().click(),
    ];
    const view = () => tab.locator(".inspector :is(h2, [aria-selected=true])").allTextContents();
    const views = [];
    for (const choose of choices) {
      views.push(await view());
      const address = tab.url();
      await choose();
      await tab.waitForURL((url) => url.href !== address);
    }
    for (const [heading, name] of views.reverse()) {
      await tab.goBack();
      await shows(tab, ".inspector h2", heading);
      await shows(tab, ".inspector [aria-selected=true]", name);
    }
  }));

test("a harm, the missing pods and an eviction lead to the power loss, with its waits", () =>
  visit(nodeFailure, async (tab) => {
    await tab.getByLabel("Fold quiet time").uncheck();
    for (const label of [/requests to default.web failed/, /^webDeployment/]) {
      const canvas = tab.locator(".lane", { hasText: label }).locator("canvas").first();
      const width = (await canvas.boundingBox())?.width ?? 0;
      await canvas.click({ position: { x: (width * 142) / 600, y: 10 } });
      await shows(tab, ".conclusion", "Cause: power loss of worker-3");
      await shows(tab, ".chain li:first-child", "power loss of worker-3");
    }
    await find(tab, "web marked for deletion");
    await shows(tab, ".chain", /nodeMonitorGracePeriod.*NoExecute.*5 min.*tolerationSeconds.*marked for deletion/);
  }));

test("each harm in the summary of a week leads to its own cause", () =>
  visit(report(0, "run", "random-failures"), async (tab) => {
    for (const number of [1, 2, 3]) {
      await tab.getByRole("tab", { name: "Summary" }).click();
      const line = tab.locator("[aria-label=Harms] button").nth(number);
      const day = (await line.locator("time").innerText()).slice(0, "day 1 02".length);
      await line.click();
      await shows(tab, ".chain li:first-child", day);
    }
    assert.doesNotMatch(await tab.locator("body").innerText(), /\d{5}(\.\d)?\ss\b|events\.csv/);
  }));

test("a box and an arrow lead to their cause", () =>
  visit(`${report(0, "run", "slow-callee")}#item=&at=90000`, async (tab) => {
    for (const name of [/^suggestions: /, /^wary → suggestions/]) {
      await button(tab, name).click();
      await shows(tab, ".chain", /slowness of ranking.*calls of wary to suggestions failed/);
      await tab.goBack();
      await tab.locator(".chain").waitFor({ state: "hidden" });
    }
  }));

test("the search finds the page's own words, and shows a dead pod as dead", () =>
  visit(`${nodeFailure}#item=&at=140000`, async (tab) => {
    for (const [query, found] of /** @type {const} */ ([
      ["default/web-6", "Pod"],
      ["evict", /evict/i],
      ["powered off", "worker-3"],
      ["pod not running", /web-.*not running/],
    ])) {
      await tab.getByRole("combobox", { name: "Search" }).fill(query);
      await shows(tab, "[role=option]", found);
    }
  }));

test("the keyboard scrolls the summary of a check-up", () =>
  visit(
    report(1, "whatif", "tests/whatif/fragile.yaml"),
    async (tab) => {
      await tab.getByRole("tab", { name: "Summary" }).click();
      await shows(tab, ".panel", "Assumed");
      await tab.keyboard.press("Tab");
      await tab.keyboard.press("ArrowDown");
      await tab.waitForFunction(() => (document.querySelector(".panel")?.scrollTop ?? 0) > 0);
    },
    { viewport: { width: 1280, height: 800 } },
  ));

test("a phone shows one pane at a time, within its width", () =>
  visit(
    nodeFailure,
    async (tab) => {
      for (const [name, selector] of [
        ["Cluster", ".map"],
        ["Timeline", ".lane.selected"],
        ["Details", ".chain"],
      ]) {
        assert(await tab.locator(selector).isHidden());
        await tab.getByRole("tab", { name }).click();
        await tab.locator(selector).waitFor();
        assert.equal(await tab.evaluate(() => document.documentElement.scrollWidth), 360);
      }
    },
    { viewport: { width: 360, height: 740 }, colorScheme: "dark" },
  ));

// With NODES=5000, this prints the figures of docs/internals/measurements.md.
test("a large cluster has tiles, keeps the harmed pods, and says what it leaves out", (context) => {
  const sizes = ["cluster.nodes[0].count", "workload[0].copies"].map((it) => `--set=${it}=${process.env.NODES ?? 400}`);
  const address = report(0, "run", "bench-cluster", ...sizes);
  return visit(address, async (tab) => {
    const times = await tab.evaluate(async () => {
      const shown = performance.now();
      for (let move = 0; move < 20; move++) {
        document.body.dispatchEvent(new KeyboardEvent("keydown", { key: move % 2 ? "End" : "Home", bubbles: true }));
        await new Promise(requestAnimationFrame);
      }
      return `shown after ${shown.toFixed()} ms, ${((performance.now() - shown) / 20).toFixed()} ms per move`;
    });
    context.diagnostic(`${readFileSync(new URL(address)).length} bytes, ${times}`);
    await shows(tab, ".answer", "pods are only counted");
    assert.equal(await tab.getByRole("button", { name: /really not running/ }).count(), 30);
    await tab
      .locator(".tiles")
      .nth(1)
      .click({ position: { x: 6, y: 6 } });
    await shows(tab, ".card.selected", /worker-2Ready.*pods in all/);
  });
});

test("released runs of every sort can be viewed", async () => {
  for (const run of ["0.1.0/runs/shop", "0.1.0/runs/store", "0.2.0/runs/host", "0.2.0/runs/gpus"]) {
    await visit(report(0, "view", `tests/released/${run}`, "--no-open"), async (tab) => {
      await tab.getByRole("tab", { name: "Summary" }).click();
      await shows(tab, ".panel", /digest \w{32}/);
    });
  }
});

test("markup in a user's file stays text", () => {
  const markup = "</script><img src=x><!--";
  const address = report(0, "run", "node-failure", `--set=faults[0].description=${JSON.stringify(markup)}`);
  return visit(address, async (tab) => {
    await shows(tab, ".chain", markup);
    assert.equal(await tab.locator("img").count(), 0);
  });
});

test("the data has the types that the scripts expect", () => {
  const pages = [nodeFailure, survey].map((address) => {
    const packed = readFileSync(new URL(address), "utf8").match(/id="data">([^<]*)/)?.[1] ?? "";
    return gunzipSync(Buffer.from(packed, "base64"));
  });
  const cwd = newFolder();
  writeFileSync(join(cwd, "pages.ts"), `const pages: Page[] = [${pages}];`);
  const [tsc, types] = ["tests/page/node_modules/.bin/tsc", "src/report/page/web/data.d.ts"].map(
    (it) => repository + it,
  );
  const result = spawnSync(tsc, ["--noEmit", "--strict", types, "pages.ts"], { cwd, encoding: "utf8" });
  assert.equal(result.status, 0, result.stdout);
});
