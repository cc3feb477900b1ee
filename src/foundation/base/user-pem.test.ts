import assert from "node:assert/strict";
import { test } from "node:test";
import { userPem } from "./user-pem.ts";

test("userPem: normalizes PEM in any encoding, also concatenated, and leaves DER unchanged", () => {
  const block = "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n";
  for (const lineEnd of ["\n", "\r\n", "\r"]) {
    for (const mark of ["", "\ufeff"]) {
      const saved = (mark + block.replaceAll("\n", lineEnd)).repeat(2);
      const utf16 = (): Buffer => Buffer.from(saved, "utf16le");
      for (const bytes of [Buffer.from(saved), utf16(), utf16().swap16()]) {
        assert.equal(userPem(bytes).toString(), block + block);
      }
    }
  }
  const der = Buffer.from("3082010d0aff00", "hex");
  assert.equal(userPem(der), der);
});
