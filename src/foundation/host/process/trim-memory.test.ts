import assert from "node:assert/strict";
import { test } from "node:test";
import { ManualTime } from "#fakes";
import { trimRegularly } from "./trim-memory.ts";

test("trimRegularly: only a small process that has grown is trimmed early", () => {
  const time = new ManualTime();
  let usedMb = 50;
  const trimmedAtMb: number[] = [];
  const trim = (): void => {
    trimmedAtMb.push(usedMb);
    usedMb -= 5;
  };
  trimRegularly({ usedBytes: () => usedMb * 2 ** 20, trim }, time);
  for (const mb of [51, 70, 65, 66, 68, 300, 310, 40, 45]) {
    usedMb = mb;
    time.advance(5_000);
  }
  assert.deepEqual(trimmedAtMb, [70, 68, 45]);
});

for (const burstMb of [200, 330, 4_000]) {
  test(`trimRegularly: a burst to ${burstMb} MB outlasts a trim → it is returned within a minute of its end`, () => {
    const time = new ManualTime();
    let [usedMb, liveMb, trims] = [150, 150, 0];
    const trim = (): void => {
      trims += 1;
      usedMb = liveMb;
    };
    trimRegularly({ usedBytes: () => usedMb * 2 ** 20, trim }, time);
    [usedMb, liveMb] = [burstMb, burstMb];
    time.advance(70_000);
    [liveMb, trims] = [150, 0];
    time.advance(60_000);
    assert.deepEqual({ usedMb, trims }, { usedMb: 150, trims: 1 });
  });
}
