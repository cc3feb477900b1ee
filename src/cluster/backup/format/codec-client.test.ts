import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { after, test } from "node:test";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { Prng } from "#base";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { ThreadCodec } from "./codec-client.ts";

const codec = new ThreadCodec();
after(() => codec.close());

const identity = await generateX25519Identity();
const recipients = [await identityToRecipient(identity)];
const BOTH = { addsChecksum: false, isCompressed: true, recipients };
const WITH_KEY = { isCompressed: true, identities: [identity] };

const prng = new Prng(1);
const CONTENT = Buffer.from(Array.from({ length: 90_000 }, () => prng.uint32()).join());

async function* chunksOf(bytes: Buffer, chunkBytes = 300_000): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    yield new Uint8Array(bytes.subarray(at, at + chunkBytes));
  }
}

test("ThreadCodec: the stock age and zstd programs read its output, and it reads theirs", async () => {
  const key = `${temporaryDirectory("codec")}/key.txt`;
  writeFileSync(key, `${identity}\n`);
  const shell = (script: string, input: Buffer): Buffer =>
    execFileSync("sh", ["-ec", script, "sh", key, ...recipients], { input });
  const ours = await buffer(codec.encode(chunksOf(CONTENT), { ...BOTH, addsChecksum: true }));
  assert.ok(ours.length < CONTENT.length * 0.6);
  const checksum = createHash("sha256").update(CONTENT).digest();
  assert.ok(shell('age -d -i "$1" | zstd -d', ours).equals(Buffer.concat([CONTENT, checksum])));
  const theirs = shell('zstd | age -r "$2"', CONTENT);
  assert.ok((await buffer(codec.decode(chunksOf(theirs, 7_001), WITH_KEY))).equals(CONTENT));
});

test("ThreadCodec: truncated, changed, extended or foreign input is Undecodable", async () => {
  for (const isEncrypted of [true, false]) {
    const options = { ...BOTH, recipients: isEncrypted ? recipients : [] };
    const whole = await buffer(codec.encode(chunksOf(CONTENT), options));
    const changed = Buffer.from(whole);
    changed[5_000] = (changed[5_000] as number) ^ 1;
    const cuts = [0, 10, 190, whole.length - 1].map((bytes) => whole.subarray(0, bytes));
    for (const bad of [...cuts, changed, Buffer.concat([whole, Buffer.from("more")]), CONTENT]) {
      const identities = isEncrypted ? [identity] : undefined;
      const decoded = codec.decode(chunksOf(bad, 1e6), { isCompressed: true, identities });
      await assert.rejects(buffer(decoded), { name: "Undecodable", isWrongKey: false });
    }
  }
});

test("ThreadCodec: several chunks of data after the frame are Undecodable, and spare other streams", async () => {
  const plain = { ...BOTH, recipients: [] };
  const options = { isCompressed: true, identities: undefined };
  const other = codec.encode(chunksOf(CONTENT), plain)[Symbol.asyncIterator]();
  await other.next();
  const frame = await buffer(codec.encode(chunksOf(Buffer.from("short")), plain));
  const extended = Buffer.concat([frame, Buffer.alloc(200, "x")]);
  const decoded = codec.decode(chunksOf(extended, frame.length + 1), options);
  await assert.rejects(buffer(decoded), { name: "Undecodable", message: /data follows/ });
  const again = codec.decode(codec.encode(chunksOf(CONTENT), plain), options);
  assert.ok((await buffer(again)).equals(CONTENT));
  await buffer({ [Symbol.asyncIterator]: () => other });
});

test("ThreadCodec: a wrong identity is told apart from corruption", async () => {
  const identities = [await generateX25519Identity()];
  const decoded = codec.decode(codec.encode(chunksOf(CONTENT), BOTH), { ...WITH_KEY, identities });
  await assert.rejects(buffer(decoded), { name: "Undecodable", isWrongKey: true });
});

test("ThreadCodec: an error of the input is rethrown, and never ends the output normally", async () => {
  const error = new Error("the source failed");
  async function* failing(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    yield* chunks;
    throw error;
  }
  const isSame = (found: unknown): boolean => found === error;
  await assert.rejects(buffer(codec.encode(failing(chunksOf(CONTENT)), BOTH)), isSame);
  const encoded = codec.encode(chunksOf(CONTENT), BOTH);
  await assert.rejects(buffer(codec.decode(failing(encoded), WITH_KEY)), isSame);
});

test("ThreadCodec: reads only a few chunks ahead, and releases the input when the output is abandoned", async () => {
  const released = Promise.withResolvers<number>();
  async function* endless(): AsyncGenerator<Uint8Array> {
    let count = 0;
    try {
      for (; ; count += 1) yield new Uint8Array(CONTENT);
    } finally {
      released.resolve(count);
    }
  }
  for await (const _ of codec.encode(endless(), { ...BOTH, isCompressed: false })) break;
  assert.ok((await released.promise) < 10);
});

test("ThreadCodec: close fails a stream whose input hangs", async () => {
  const own = new ThreadCodec();
  const started = Promise.withResolvers<void>();
  async function* hanging(): AsyncGenerator<Uint8Array> {
    yield Buffer.from("first");
    started.resolve();
    await new Promise(() => undefined);
  }
  const failed = assert.rejects(buffer(own.encode(hanging(), BOTH)), /closed/);
  await started.promise;
  await own.close();
  await failed;
});
