import assert from "node:assert/strict";
import { test } from "node:test";
import { deleteOf, putOf, HandWrittenRun } from "./fixture.ts";
import { kv, range, type Request } from "./history.ts";
import { explain } from "./linearizable.ts";

test("linearizability check: writes and reads in revision order → accepted", () => {
  const run = new HandWrittenRun();
  run.readNow("a");
  run.putNow("a", "1");
  run.readNow("a");
  run.putNow("a", "2");
  run.readNow("a");
  assert.deepEqual(run.problems(), []);
});

test("linearizability check: a read returns a value that was overwritten before the call → reported", () => {
  const run = new HandWrittenRun();
  run.putNow("a", "1");
  run.putNow("a", "2");
  run.readNow("a", 2);
  assert.match(run.problems()[0]?.text ?? "", /was told revision 2, 3 was known before/);
});

test("linearizability check: an old read that is serializable or concurrent with the write → accepted", () => {
  const run = new HandWrittenRun();
  run.putNow("a", "1");
  const early = run.call(kv([range("a")]));
  run.putNow("a", "2");
  early.done(2);
  run.call({ ...kv([range("a")]), isSerializable: true }).done(2);
  assert.deepEqual(run.problems(), []);
});

test("serializability check: a read does not match the state at its revision → reported", () => {
  const run = new HandWrittenRun();
  run.putNow("a", "1");
  const wrong = [{ kind: "range", pairs: [], count: 0 }] as const;
  run.call({ ...kv([range("a")]), isSerializable: true }).done(2, wrong);
  assert.deepEqual(run.found, ["serializable"]);
});

test("linearizability check: an acknowledged write is missing from the history → reported", () => {
  const run = new HandWrittenRun();
  const lost = run.call(putOf("a", "1"));
  run.putNow("a", "2");
  lost.done(2);
  assert.match(run.problems()[0]?.text ?? "", /were both told revision 2/);
  const other = new HandWrittenRun();
  const open = other.call(putOf("a", "1"));
  other.call(putOf("a", "2"));
  other.put("a", "2");
  open.done(2);
  assert.match(other.problems()[0]?.text ?? "", /was told revision 2, which is put a=2/);
});

test("linearizability check: a write is applied twice, or gets a wrong response → reported", () => {
  const run = new HandWrittenRun();
  run.putNow("a", "1");
  run.put("a", "1");
  assert.match(run.problems()[0]?.text ?? "", /revision 3 is put a=1, which nobody asked for/);
  const other = new HandWrittenRun();
  other.putNow("a", "1");
  const txn = other.call({
    kind: "kv",
    compares: [{ target: "value", key: "a", value: "1" }],
    success: [{ kind: "put", key: "a", value: "2", lease: "0" }],
    failure: [range("a")],
    isSerializable: false,
  });
  txn.done(2, [{ kind: "range", pairs: [], count: 0 }], false);
  assert.match(other.problems()[0]?.text ?? "", /its compares failed, but ought not to have/);
});

test("linearizability check: a write of unknown outcome may apply late or never, but not twice", () => {
  const run = new HandWrittenRun();
  run.call(putOf("a", "1"));
  run.call(putOf("a", "2"));
  run.readNow("a");
  run.putNow("b", "x");
  run.put("a", "1");
  run.readNow("a");
  assert.deepEqual(run.problems(), []);
  run.put("a", "1");
  assert.deepEqual(run.found, ["linearizable"]);
});

test("linearizability check: a write of unknown outcome is visible before it was called → reported", () => {
  const run = new HandWrittenRun();
  run.put("a", "1");
  run.readNow("a");
  run.call(putOf("a", "1"));
  assert.deepEqual(run.found, ["linearizable"]);
});

test("linearizability check: ambiguous transactions of unknown outcome → the consistent choice is found", () => {
  const run = new HandWrittenRun();
  const onlyIf = (value: string, then: string): Request => ({
    kind: "kv",
    compares: [{ target: "value", key: "a", value }],
    success: [{ kind: "put", key: "a", value: then, lease: "0" }],
    failure: [{ kind: "delete", key: "a", rangeEnd: "" }],
    isSerializable: false,
  });
  run.putNow("a", "1");
  // Either transaction would delete the key, but only one of them can put "3" afterwards.
  run.call(onlyIf("2", "3"));
  run.call(onlyIf("9", "9"));
  run.delete("a");
  run.putNow("a", "2");
  run.put("a", "3");
  run.readNow("a");
  assert.deepEqual(run.problems(), []);
});

test("linearizability check: an unobserved revision → attributed to the call that fits later reads", () => {
  const run = new HandWrittenRun();
  run.putNow("a", "1");
  run.call(putOf("a", "no"));
  run.call(putOf("a", "yes"));
  run.put("a", "yes");
  run.chronicle.delete(3);
  run.readNow("a");
  const { problems, events } = explain(run.record);
  assert.deepEqual(problems, []);
  assert.equal(events.get(3)?.[0]?.pair.value, "yes");
});

test("linearizability check: an unrequested deletion → reported, unless it is a lease expiry", () => {
  const run = new HandWrittenRun();
  run.putNow("a", "1", "7");
  run.putNow("b", "1", "7");
  run.delete("a", "b");
  assert.deepEqual(run.problems(), []);
  run.putNow("a", "2");
  run.delete("a");
  assert.match(run.problems()[0]?.text ?? "", /revision 6 is delete a=, which nobody asked for/);
});

test("linearizability check: thousands of calls, many of unknown outcome → done in 5 s of CPU time", () => {
  const run = new HandWrittenRun();
  for (let number = 0; number < 2_000; number += 1) {
    if (number % 5 === 0) {
      run.call(putOf("a", String(number)));
      run.call(deleteOf("b"));
      if (number % 10 === 0) run.put("a", String(number));
    } else {
      run.putNow(number % 3 === 0 ? "b" : "a", String(number));
    }
    run.readNow("a");
  }
  const before = process.cpuUsage();
  assert.deepEqual(run.problems(), []);
  assert.ok(process.cpuUsage(before).user < 5_000_000);
});

test("linearizability check: others write too → their revisions are accepted, a stale read is not", () => {
  const run = new HandWrittenRun();
  const problems = () => explain({ ...run.record, hasOtherWriters: true }).problems;
  run.replay.append(1_000_000_000, []);
  const first = run.putNow("a", "1");
  run.happens();
  run.call(putOf("a", "2"));
  // No watch has shown the next two revisions.
  run.chronicle.delete(run.happens());
  run.chronicle.delete(run.put("a", "2"));
  run.readNow("a");
  assert.deepEqual(problems(), []);
  run.readNow("a", first);
  assert.match(problems()[0]?.text ?? "", /was known before/);
});
