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

test("user text: any encoding, mark, line end and chunk size → the same text and lines", async () => {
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

test("user text: a short first line → handed out before more input is read", async () => {
  function* typed(): Generator<Buffer> {
    yield Buffer.from("\n");
    assert.fail("read ahead");
  }
  assert.equal((await userLines(typed(), "stdin").next()).value, "\n");
});

test("user text: what cannot be decoded → an error with source and cause", async () => {
  assert.throws(() => userText(Buffer.from("zoë", "latin1"), "f"), /f is not valid UTF-8/);
  assert.throws(() => userText(Buffer.from("fffe000061000000", "hex"), "f"), /f is in UTF-32/);
  assert.throws(() => userText(Buffer.from("fffe61000a", "hex"), "f"), /f begins as UTF-16/);
  await assert.rejects(Array.fromAsync(userLines([Buffer.from("12345\n")], "f", 4)), /too long/);
});

test("user PEM: as editors save it, also joined → plain; DER → unchanged", () => {
  const block = "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n";
  for (const bytes of savedAs(block)) {
    assert.equal(userPem(Buffer.concat([bytes, bytes]), "f").toString(), block + block);
  }
  const der = Buffer.from("3082010d0aff00", "hex");
  assert.equal(userPem(der, "f"), der);
});
