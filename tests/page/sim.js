// Runs `sim` for the tests. SIM names the program.

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";

export const repository = fileURLToPath(new URL("../..", import.meta.url));
const program = process.env.SIM ?? join(repository, "target/release/sim");
const scratch = mkdtempSync(join(tmpdir(), "sim-page-"));

after(() => rmSync(scratch, { recursive: true }));

export const newFolder = () => mkdtempSync(join(scratch, "run-"));

/**
 * Returns what `sim` prints.
 * @param {number} status The exit status that it must have.
 * @param {string[]} words
 */
export function sim(status, ...words) {
  const result = spawnSync(program, words, { cwd: repository, encoding: "utf8" });
  assert.equal(result.status, status, result.stderr);
  return result;
}

/**
 * Returns the address of the page whose path `sim` prints.
 * @param {number} status
 * @param {string[]} words
 */
export function report(status, ...words) {
  const path = sim(status, ...words, "--out", join(newFolder(), "out.html")).stdout.match(/^page: (.*) \(/m)?.[1];
  assert(path);
  return pathToFileURL(path).href;
}

/**
 * Runs a paused server while `use` has the address of its page and its folder.
 * @param {string[]} words
 * @param {(address: string, folder: string) => Promise<void>} use
 */
export async function withServer(words, use) {
  const folder = newFolder();
  const server = spawn(program, ["serve", "--paused", "--no-plots", "--out", folder, ...words]);
  const ended = once(server, "exit");
  try {
    let address = "";
    for await (const line of createInterface(server.stderr)) {
      address = line.split("page: ")[1];
      if (address) break;
    }
    await use(address, folder);
  } finally {
    server.kill();
    await ended;
  }
}
