import assert from "node:assert/strict";
import { test } from "node:test";
import { ByteReader } from "./byte-reader.ts";
import { ByteWriter, sizeOfBig, sizeOfBytes, sizeOfInt, sizeOfUint } from "./byte-writer.ts";
import { Prng } from "./prng.ts";

const hex = (write: (writer: ByteWriter) => void): string => {
  const writer = new ByteWriter(1);
  write(writer);
  return writer.view().toString("hex");
};

test("ByteWriter: encodes the varints of the protobuf encoding guide", () => {
  assert.equal(
    hex((writer) => writer.uint(0)),
    "00",
  );
  assert.equal(
    hex((writer) => writer.uint(150)),
    "9601",
  );
  assert.equal(
    hex((writer) => writer.uint(2 ** 32)),
    "8080808010",
  );
  assert.equal(
    hex((writer) => writer.int(-1)),
    "ffffffffffffffffff01",
  );
  assert.equal(
    hex((writer) => writer.int(-2)),
    "feffffffffffffffff01",
  );
  assert.equal(
    hex((writer) => writer.big(-(2n ** 63n))),
    "80808080808080808001",
  );
  assert.equal(
    hex((writer) => writer.big(2n ** 64n - 1n)),
    "ffffffffffffffffff01",
  );
});

test("ByteWriter: clamps out-of-range numbers without changing their sign", () => {
  assert.equal(
    hex((writer) => writer.int(2 ** 63)),
    "ffffffffffffffff7f",
  );
  assert.equal(
    hex((writer) => writer.int(-(2 ** 64))),
    "80808080808080808001",
  );
  assert.equal(
    hex((writer) => writer.uint(2 ** 64)),
    "ffffffffffffffffff01",
  );
  assert.equal(
    hex((writer) => writer.int(Number.POSITIVE_INFINITY)),
    "ffffffffffffffff7f",
  );
});

test("ByteWriter: numbers of every bit length round-trip in the predicted size", () => {
  const prng = new Prng(1);
  const writer = new ByteWriter();
  for (let bits = 0; bits <= 64; bits += 1) {
    for (const offset of [-1n, 0n, 1n, BigInt(prng.uint32())]) {
      const unsigned = BigInt.asUintN(64, (1n << BigInt(bits)) + offset);
      const signed = BigInt.asIntN(64, unsigned);
      writer.reset();
      writer.big(unsigned);
      assert.equal(writer.length, sizeOfBig(unsigned));
      assert.equal(new ByteReader(writer.view()).bigUint(), unsigned);
      assert.equal(new ByteReader(writer.view()).bigInt(), signed);
      assert.equal(new ByteReader(writer.view()).uint(), Number(unsigned));
      assert.equal(new ByteReader(writer.view()).int(), Number(signed));
      if (unsigned <= BigInt(Number.MAX_SAFE_INTEGER)) {
        const before = writer.view().toString("hex");
        assert.equal(
          hex((again) => again.uint(Number(unsigned))),
          before,
        );
        assert.equal(sizeOfUint(Number(unsigned)), writer.length);
      }
      if (Number.isSafeInteger(Number(signed))) {
        const before = writer.view().toString("hex");
        assert.equal(
          hex((again) => again.int(Number(signed))),
          before,
        );
        assert.equal(sizeOfInt(Number(signed)), writer.length);
      }
    }
  }
});

test("ByteWriter: writes bytes, latin1 and UTF-8 strings while growing from one byte", () => {
  assert.equal(
    hex((writer) => writer.bytes(Buffer.from([1, 2]))),
    "020102",
  );
  assert.equal(
    hex((writer) => writer.latin1("\xff\0")),
    "02ff00",
  );
  assert.equal(
    hex((writer) => writer.utf8("\xff")),
    "02c3bf",
  );
  assert.equal(
    hex((writer) => writer.utf8("\ud800")),
    "03efbfbd",
  );
  assert.equal(
    hex((writer) => writer.raw(Buffer.alloc(0))),
    "",
  );
  const long = hex((writer) => writer.bytes(Buffer.alloc(5000, 7)));
  assert.equal(long, `8827${"07".repeat(5000)}`);
  assert.equal(sizeOfBytes(5000), long.length / 2);
});

test("ByteWriter: writes fixed-width integers in both byte orders", () => {
  assert.equal(
    hex((writer) => writer.fixed32(0xdeadbeef)),
    "efbeadde",
  );
  assert.equal(
    hex((writer) => writer.fixed32Be(0xdeadbeef)),
    "deadbeef",
  );
  assert.equal(
    hex((writer) => writer.fixed64Be(-1n)),
    "ffffffffffffffff",
  );
});

test("ByteWriter: endMessage writes a correct length prefix of any size", () => {
  for (const size of [0, 1, 127, 128, 16_383, 16_384, 3_000_000]) {
    const writer = new ByteWriter(16);
    writer.byte(10);
    const mark = writer.beginMessage();
    const inner = writer.beginMessage();
    writer.raw(Buffer.alloc(size, 0x5a));
    writer.endMessage(inner);
    writer.endMessage(mark);
    const reader = new ByteReader(writer.view(), 1);
    const outer = reader.enter();
    assert.equal(reader.end, writer.length);
    const content = reader.bytes();
    reader.leave(outer);
    assert.equal(content.length, size);
    assert.equal(content.equals(Buffer.alloc(size, 0x5a)), true);
  }
});

test("ByteWriter: take returns a copy, and reset shrinks a buffer that grew large", () => {
  const writer = new ByteWriter(64);
  writer.raw(Buffer.from("first"));
  const taken = writer.take();
  writer.raw(Buffer.from("other"));
  assert.equal(taken.toString(), "first");
  assert.equal(writer.view().toString(), "other");
  writer.raw(Buffer.alloc(2 * 1024 * 1024));
  writer.reset();
  assert.equal(writer.buffer.length, 64);
});

test("sizeOfUint: matches the bytes written on both sides of each power of two", () => {
  for (let bits = 0; bits < 64; bits += 1) {
    for (const value of [2 ** bits - 1, 2 ** bits]) {
      assert.equal(sizeOfUint(value), hex((writer) => writer.uint(value)).length / 2, `${value}`);
    }
  }
});

test("ByteWriter.take: any sizes in turn → later writes change nothing, and little more is kept alive", () => {
  const writer = new ByteWriter(64);
  const sizes = [900_000, 5_000, 900_000, 100, 20_000, 500_000, 9_000];
  const taken = sizes.map((size, at) => {
    // A borrowed message leaves a large buffer behind.
    if (at % 2 === 1) writer.raw(Buffer.alloc(1_000_000));
    writer.reset();
    writer.raw(Buffer.alloc(size, at));
    writer.byte(at);
    return writer.take();
  });
  const poolBytes = Buffer.allocUnsafe(1).buffer.byteLength;
  for (const [at, bytes] of taken.entries()) {
    assert.ok(bytes.equals(Buffer.alloc(sizes[at] + 1, at)));
    assert.ok(bytes.buffer.byteLength <= Math.max(poolBytes, 1.15 * bytes.length));
  }
});

test("ByteWriter.take: a large field and a few small ones → one allocation, which is handed over", () => {
  const writer = new ByteWriter(64);
  writer.byte(1);
  writer.bytes(Buffer.alloc(1_000_000));
  const { buffer } = writer.buffer;
  writer.utf8("a header");
  assert.equal(writer.take().buffer, buffer);
});
