import assert from "node:assert/strict";
import { test } from "node:test";
import { highestSustained, nextRate, type RateStep } from "./rate-search.ts";

test("rate search: from 13 000, a limit above or below is found within 10 % in 7 steps", () => {
  for (const limit of [900, 5_000, 12_000, 13_000, 20_000, 60_000]) {
    const steps: RateStep[] = [];
    for (let rate: number | undefined = 13_000; rate !== undefined; rate = nextRate(steps)) {
      steps.push({ rate, isSustained: rate <= limit, throughput: Math.min(rate, 1.2 * limit) });
      assert.ok(steps.length <= 7, `${limit}`);
    }
    const found = highestSustained(steps);
    assert.ok(found <= limit && found * 1.1 >= limit, `${found} for ${limit}`);
  }
});
