import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { clientUnsupportedReason, serverUnsupportedReason } from "./requirements.mjs";
import { ROOT } from "./setup.mjs";

const { packages } = JSON.parse(readFileSync(join(ROOT, "package-lock.json"), "utf8"));

function machine(system: string, node: string) {
  const [platform, arch] = system.split("-");
  return { platform, arch, node };
}
const server = (system: string, node: string) => serverUnsupportedReason(machine(system, node));
const client = (system: string, node: string) =>
  clientUnsupportedReason(machine(system, node), packages);

test("serverUnsupportedReason: Windows → refused, naming the client's command", () => {
  assert.match(server("win32-x64", "26.0.0"), /WSL 2.*package:client/);
});

test("both builds: the Node.js that package.json names is enough, and an older one is refused", () => {
  const major = Number(packages[""].engines.node.replace(">=", ""));
  for (const reasonOf of [server, client]) {
    assert.equal(reasonOf("linux-x64", `${major}.0.0`), undefined);
    assert.equal(
      reasonOf("darwin-arm64", `${major - 1}.9.0`),
      `Node.js ${major - 1}.9.0 is too old; install Node.js ${major} or newer`,
    );
  }
});

test("clientUnsupportedReason: the lock file has the compilers for Linux, macOS and Windows", () => {
  for (const platform of ["linux", "darwin", "win32"]) {
    assert.equal(client(`${platform}-x64`, "26.0.0"), undefined);
    assert.equal(client(`${platform}-arm64`, "26.0.0"), undefined);
  }
});

test("clientUnsupportedReason: a system without a compiler → refused", () => {
  assert.match(client("win32-ia32", "26.0.0"), /typescript, which has no binary for win32-ia32/);
});
