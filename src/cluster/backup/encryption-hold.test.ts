import assert from "node:assert/strict";
import { test } from "node:test";
import { encryptionHold } from "./encryption-hold.ts";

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
