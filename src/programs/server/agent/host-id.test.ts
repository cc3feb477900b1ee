import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { usedMachineId } from "#fleet";
import { hostDisk } from "#host";
import { hostIdentityOf, type HostIdSources, publicHostId } from "./host-id.ts";

const MACHINE_ID = "0123456789abcdef0123456789abcdef";

function identity(more: Partial<HostIdSources>) {
  return hostIdentityOf({ flag: "", usedMachineId: false, machineId: MACHINE_ID, ...more });
}

test("hostIdentityOf: the default is a fixed hash of the machine ID", () => {
  assert.deepEqual(identity({}), {
    hostId: "2c48cf1328ae230123126766",
    usesMachineId: false,
  });
  assert.notEqual(identity({ machineId: "f".repeat(32) }).hostId, identity({}).hostId);
  for (const machineId of ["", "uninitialized"]) {
    assert.equal(identity({ machineId }).hostId, hostname());
  }
});

test("hostIdentityOf: a host set up by 0.2.0 keeps the machine ID as its host id, unless --host-id is set", () => {
  assert.deepEqual(identity({ usedMachineId: true }), { hostId: MACHINE_ID, usesMachineId: true });
  assert.deepEqual(identity({ usedMachineId: true, flag: "a" }), {
    hostId: "a",
    usesMachineId: false,
  });
});

test("publicHostId: hides a machine ID, and changes no other id", () => {
  const { hostId } = identity({});
  assert.deepEqual([MACHINE_ID, hostId, "a", ""].map(publicHostId), [hostId, hostId, "a", ""]);
});

test("usedMachineId: is true for an agent.json written by 0.2.0, and false for a new directory", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-host-id-"));
  t.after(() => rmSync(directory, { recursive: true }));
  assert.equal(await usedMachineId(hostDisk, directory), false);
  for (const [usesMachineId, expected] of [
    [undefined, true],
    [true, true],
    [false, false],
  ]) {
    writeFileSync(join(directory, "agent.json"), JSON.stringify({ peerUrls: [], usesMachineId }));
    assert.equal(await usedMachineId(hostDisk, directory), expected);
  }
});
