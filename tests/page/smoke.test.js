// Both pages open, and their controls work. `.ci/full firefox` runs this file in Firefox.

import { test } from "node:test";
import { button, report, shows, visit } from "./browser.js";
import { act, serve } from "./server.js";

test("a saved page shows causes, and Back returns to the answer", () =>
  visit(report(0, "run", "node-failure"), async (tab) => {
    await shows(tab, ".chain", "power loss of worker-3");
    await button(tab, /^worker-1: /).click();
    await shows(tab, ".inspector h2", "worker-1");
    await tab.evaluate(() => history.back());
    await shows(tab, ".chain", "power loss of worker-3");
  }));

test("the live page injects a fault, and rewinds after a question", () =>
  serve([], async (tab) => {
    await act(tab, "Deploy a sample app");
    await act(tab, "+1 min");
    await act(tab, "Power off worker-3");
    await shows(tab, ".answer", "lacks 2 of 6 pods");
    await act(tab, "Reset");
    await shows(tab, ".answer", "the cluster has no pods");
  }));
