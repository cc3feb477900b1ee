/**
 * Regression: a remote member went down together with its DNS server. Each dial left a pending
 * lookup behind, and soon the lookups of healthy members were queued behind them.
 */
import assert from "node:assert/strict";
import type { LookupAddress } from "node:dns";
import { mock, test } from "node:test";
import { connect } from "./connect.ts";
import { NameLookup } from "./name-lookup.ts";

type Answer = (error: NodeJS.ErrnoException | null, addresses: LookupAddress[]) => void;

const HERE = { address: "10.0.0.1", family: 4 };
const HERE_6 = { address: "fd00::1", family: 6 };

/** A NameLookup whose system lookups are answered by the test. */
class Names {
  readonly asked: string[] = [];
  readonly answers: Answer[] = [];
  readonly #lookup = new NameLookup((name, _options, callback) => {
    this.asked.push(name);
    this.answers.push(callback);
  });

  find(name: string, options = {}): Promise<string | readonly LookupAddress[]> {
    return new Promise((resolve, reject) => {
      this.#lookup.lookup(name, options, (error, address) =>
        error === null ? resolve(address) : reject(error),
      );
    });
  }

  answer(...addresses: LookupAddress[]): void {
    this.answers.shift()?.(null, addresses);
  }

  fail(code: string): void {
    this.answers.shift()?.(Object.assign(new Error(code), { code }), []);
  }
}

test("NameLookup: concurrent requests share one lookup, and a later request starts a new one", async () => {
  const names = new Names();
  const found = [names.find("a"), names.find("a", { all: true }), names.find("a", { family: 6 })];
  assert.deepEqual(names.asked, ["a"]);
  names.answer(HERE, HERE_6);
  assert.deepEqual(await Promise.all(found), ["10.0.0.1", [HERE, HERE_6], "fd00::1"]);
  const later = names.find("a");
  names.answer(HERE_6);
  assert.equal(await later, "fd00::1");
  assert.equal(names.asked.length, 2);
});

test("NameLookup: uses the last result if a lookup is slow or fails temporarily, but not on ENOTFOUND", async () => {
  const names = new Names();
  const first = names.find("a");
  names.answer(HERE);
  await first;
  assert.equal(await names.find("a"), "10.0.0.1", "nobody answers");
  assert.equal(await names.find("a"), "10.0.0.1");
  assert.equal(names.asked.length, 2, "one look-up is enough, however long it takes");
  names.fail("EAI_AGAIN");
  const failing = names.find("a");
  names.fail("EAI_AGAIN");
  assert.equal(await failing, "10.0.0.1");
  const gone = names.find("a");
  names.fail("ENOTFOUND");
  await assert.rejects(gone, { code: "ENOTFOUND" });
  const other = names.find("a", { family: 6 });
  names.answer(HERE);
  await assert.rejects(other, { code: "ENOTFOUND" });
});

// Regression: each dial of an unresolvable endpoint left a pending lookup behind. They starved the
// lookups of the other endpoints, so the client never reached the healthy members.
test("connect: repeated dials of a name whose lookup hangs share one lookup", async (t) => {
  const lookup = mock.method(process.getBuiltinModule("node:dns"), "lookup", () => undefined);
  t.after(() => lookup.mock.restore());
  for (let attempt = 0; attempt < 3; attempt += 1) {
    const given = new AbortController();
    const dialling = connect("http://nobody-answers.test:1", { signal: given.signal });
    given.abort();
    await assert.rejects(dialling, /aborted/);
  }
  assert.equal(lookup.mock.callCount(), 1);
});
