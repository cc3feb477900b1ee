import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { clientUnsupportedReason, serverUnsupportedReason } from "./requirements.mjs";
import { ROOT } from "./setup.mjs";

const { packages } = JSON.parse(readFileSync(join(ROOT, "package-lock.json"), "utf8"));

function machine(system: string, node: string) {
  const [platform, arch, libc] = system.split("-");
  return { platform, arch, node, hasGlibc: () => libc === "glibc" };
}
const server = (system: string, node: string) => serverUnsupportedReason(machine(system, node));
const client = (system: string, node: string) =>
  clientUnsupportedReason(machine(system, node), packages);

test("serverUnsupportedReason: Windows → refused, naming the client's command", () => {
  assert.match(server("win32-x64", "24.0.0"), /WSL 2.*package:client/);
});

test("serverUnsupportedReason: Node.js 20 is enough only where the bundled one runs", () => {
  for (const system of ["linux-x64-glibc", "linux-arm64-glibc"]) {
    assert.equal(server(system, "20.18.0"), undefined);
    assert.match(server(system, "20.9.0"), /install 20\.18 or newer/);
    assert.match(server(system, "18.20.0"), /install 20\.18 or newer/);
  }
  for (const system of ["darwin-arm64", "linux-x64-musl", "linux-s390x-glibc"]) {
    assert.equal(server(system, "24.0.0"), undefined);
    assert.match(server(system, "22.18.0"), /install 24 or newer/);
  }
});

test("clientUnsupportedReason: the lock file has the compilers for Linux, macOS and Windows", () => {
  for (const platform of ["linux", "darwin", "win32"]) {
    assert.equal(client(`${platform}-x64`, "20.18.0"), undefined);
    assert.equal(client(`${platform}-arm64`, "22.3.0"), undefined);
  }
});

test("clientUnsupportedReason: an old Node.js, or a system without a compiler → refused", () => {
  assert.match(client("darwin-arm64", "20.9.0"), /install 20\.18 or newer/);
  assert.match(client("linux-x64", "21.7.0"), /install 22\.3 or newer/);
  assert.match(client("win32-ia32", "24.0.0"), /typescript, which has no binary for win32-ia32/);
});
