import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeLogger } from "#fakes";
import { systemClock } from "#host";
import { host, urlsOf } from "../../../../test/support/fixtures/fleet-reports.ts";
import { Neighbors } from "./neighbors.ts";

test("neighbors: a host's errors alternate → each is logged once until it has responded", async () => {
  const outcomes = ["timeout", "no route", "timeout", "no route", "", "timeout"];
  const logged: unknown[] = [];
  const fetch = async () => {
    const error = outcomes.shift();
    if (error) throw new Error(error);
    return host("b", { neighbors: [] });
  };
  const neighbors = new Neighbors({
    ...{ boot: "a", peerUrls: urlsOf("a"), validMs: 1_000, fetch, peek: fetch, clock: systemClock },
    logger: fakeLogger({ warn: (_, fields) => void logged.push(fields?.["error"]) }),
  });
  while (outcomes.length > 0) await neighbors.poll(urlsOf("b"), () => false);
  assert.deepEqual(logged, ["timeout", "no route", "timeout"]);
});
