import assert from "node:assert/strict";
import { test } from "node:test";
import { hostDisk } from "#host";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { encryptionHold, EncryptionMemory } from "./encryption-hold.ts";

test("encryption hold: another member encrypts, or may → no upload in the clear", () => {
  assert.match(encryptionHold({ encrypting: ["m2"], unknown: [] }, false) ?? "", /of m2 are/);
  assert.match(
    encryptionHold({ encrypting: [], unknown: ["m3"] }, true) ?? "",
    /of m3 are not known/,
  );
});

test("encryption hold: no member has the flag any more, or none ever had → uploads", () => {
  assert.equal(encryptionHold({ encrypting: [], unknown: [] }, true), undefined);
  assert.equal(encryptionHold({ encrypting: [], unknown: ["m3"] }, false), undefined);
});

test("encryption hold: a restart while the member that encrypts is down → it is remembered", async () => {
  const file = { disk: hostDisk, path: `${temporaryDirectory("hold")}/backup-hold` };
  const afterRestart = (encrypting: string[], unknown: string[]) =>
    new EncryptionMemory(file).update({ encrypting, unknown });
  assert.equal(await afterRestart([], ["m2"]), false);
  assert.equal(await afterRestart(["m2"], []), true);
  assert.equal(await afterRestart([], ["m2"]), true);
  assert.equal(await afterRestart([], []), false);
  assert.equal(await afterRestart([], ["m2"]), false);
});
