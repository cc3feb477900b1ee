import assert from "node:assert/strict";
import { test } from "node:test";
import { userLines, userText } from "./user-text.ts";

function* savedAs(text: string): Generator<Buffer> {
  for (const lineEnd of ["\n", "\r\n", "\r"]) {
    const saved = text.replaceAll("\n", lineEnd);
    yield Buffer.from(saved);
    yield Buffer.from(`\ufeff${saved}`);
    yield Buffer.from(`\ufeff${saved}`, "utf16le");
    yield Buffer.from(`\ufeff${saved}`, "utf16le").swap16();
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
  const latin1 = Buffer.from("zoë", "latin1");
  const unmarked = Buffer.from("a\n", "utf16le");
  const utf32 = Buffer.from("fffe000061000000", "hex");
  const cutOff = Buffer.from("fffe61000a", "hex");
  const error = /f is not valid UTF-8, or UTF-16 with a byte order mark; save it as UTF-8/;
  for (const bytes of [latin1, unmarked, utf32, cutOff])
    assert.throws(() => userText(bytes, "f"), error);
  assert.equal(userText(latin1, "f", { replacesInvalid: true }), "zo\ufffd");
  assert.throws(() => userText(unmarked, "f", { replacesInvalid: true }), error);
  for (const bytes of [latin1, unmarked, utf32, cutOff])
    await assert.rejects(Array.fromAsync(userLines([bytes], "f")), error);
  await assert.rejects(Array.fromAsync(userLines([Buffer.from("12345\n")], "f", 4)), /too long/);
});
