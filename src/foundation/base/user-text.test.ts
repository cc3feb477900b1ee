import assert from "node:assert/strict";
import { test } from "node:test";
import { userLines, userPem, userText } from "./user-text.ts";

function* savedAs(text: string): Generator<Buffer> {
  for (const lineEnd of ["\n", "\r\n", "\r"]) {
    for (const mark of ["", "\ufeff"]) {
      const saved = mark + text.replaceAll("\n", lineEnd);
      yield Buffer.from(saved);
      yield Buffer.from(saved, "utf16le");
      yield Buffer.from(saved, "utf16le").swap16();
    }
  }
}

test("userText, userLines: the result is the same for any encoding, BOM, line end and chunk size", async () => {
  const lines = ["name: zoë 🌳\n", "\n", "last"];
  for (const bytes of savedAs(lines.join(""))) {
    assert.equal(userText(bytes, "f"), lines.join(""));
    for (const size of [1, 2, 3, 100]) {
      const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
        bytes.subarray(at * size, (at + 1) * size),
      );
      assert.deepEqual(await Array.fromAsync(userLines(chunks, "f")), lines);
    }
  }
});

test("userLines: yields a short first line without reading ahead", async () => {
  function* typed(): Generator<Buffer> {
    yield Buffer.from("\n");
    assert.fail("read ahead");
  }
  assert.equal((await userLines(typed(), "stdin").next()).value, "\n");
});

test("userText: undecodable input throws an error that names the source and the cause", async () => {
  assert.throws(() => userText(Buffer.from("zoë", "latin1"), "f"), /f is not valid UTF-8/);
  assert.throws(() => userText(Buffer.from("fffe000061000000", "hex"), "f"), /f is in UTF-32/);
  assert.throws(() => userText(Buffer.from("fffe61000a", "hex"), "f"), /f begins as UTF-16/);
  await assert.rejects(Array.fromAsync(userLines([Buffer.from("12345\n")], "f", 4)), /too long/);
});

test("userPem: normalizes PEM in any encoding, also concatenated, and leaves DER unchanged", () => {
  const block = "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n";
  for (const bytes of savedAs(block)) {
    assert.equal(userPem(Buffer.concat([bytes, bytes]), "f").toString(), block + block);
  }
  const der = Buffer.from("3082010d0aff00", "hex");
  assert.equal(userPem(der, "f"), der);
});
