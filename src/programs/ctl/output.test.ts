import assert from "node:assert/strict";
import { test } from "node:test";
import { sendPrinted } from "./output.ts";

test("Output: long mixed output → bounded chunks in order, which the receiver may keep", () => {
  const chunks: Buffer[] = [];
  let wanted = "";
  sendPrinted(
    (out) => {
      for (let at = 0; at < 30_000; at += 1) {
        out.text(`é${at}`);
        if (at > 20_000) out.line(Buffer.from([0x0f, 0xa0]), true);
        if (at % 3 === 0 && at > 20_000) out.line(Buffer.from("b"), false);
        wanted += `é${at}${at > 20_000 ? `\\x0f\\xa0\n${at % 3 === 0 ? "b\n" : ""}` : ""}`;
      }
    },
    (chunk) => chunks.push(chunk as Buffer),
  );
  assert.equal(Buffer.concat(chunks).toString(), wanted);
  assert.ok(chunks.every(({ length }) => length < 100_000));
});
