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
  assert.match(server("win32-x64", "26.15.0"), /WSL 2.*package:client/);
});

test("both builds: the Node.js that package.json names is enough, and an older one is refused", () => {
  const oldest = packages[""].engines.node.replace(">=", "");
  for (const reasonOf of [server, client]) {
    for (const node of [`${oldest}.0`, "27.0.0"])
      assert.equal(reasonOf("linux-x64", node), undefined);
    for (const node of ["26.9.1", "24.21.0"]) {
      const refusal = `Node.js ${node} is too old; install Node.js ${oldest} or newer`;
      assert.equal(reasonOf("darwin-arm64", node), refusal);
    }
  }
});

test("clientUnsupportedReason: the lock file has the compilers for Linux, macOS and Windows", () => {
  for (const platform of ["linux", "darwin", "win32"]) {
    assert.equal(client(`${platform}-x64`, "26.15.0"), undefined);
    assert.equal(client(`${platform}-arm64`, "26.15.0"), undefined);
  }
});

test("clientUnsupportedReason: a system without a compiler → refused", () => {
  assert.match(client("win32-ia32", "26.15.0"), /typescript, which has no binary for win32-ia32/);
});
