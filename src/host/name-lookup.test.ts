/**
 * A member in another data centre was gone together with its name server. Each try to reach it
 * began a look-up that outlived the try, and soon the healthy members' names waited behind those.
 */
import assert from "node:assert/strict";
import type { LookupAddress } from "node:dns";
import { mock, test } from "node:test";
import { connect } from "./connect.ts";
import { NameLookup } from "./name-lookup.ts";

type Answer = (error: NodeJS.ErrnoException | null, addresses: LookupAddress[]) => void;

const HERE = { address: "10.0.0.1", family: 4 };
const HERE_6 = { address: "fd00::1", family: 6 };

/** Look-ups that are answered by the test. */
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

test("names: wanted many times at once → looked up once, and anew the next time", async () => {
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

test("names: no answer, or none for the moment → the last one serves; a name that is gone is gone", async () => {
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

// Each try to reach an endpoint whose name nobody answers for left a look-up behind, until those of
// the other endpoints had no turn any more: a client never reached the members that were well.
test("connect: tries to reach a name that nobody answers for → one look-up of it", async (t) => {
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
