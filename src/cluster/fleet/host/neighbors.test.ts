import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeLogger } from "#fakes";
import { systemClock } from "#host";
import { host, urlsOf } from "../../../../test/support/fixtures/fleet-reports.ts";
import { Neighbors } from "./neighbors.ts";

test("neighbors: a host's errors alternate → each is logged once until it has responded", async () => {
  const outcomes = ["timeout", "no route", "timeout", "no route", "", "timeout"];
  const logged: unknown[] = [];
  const transport = async () => {
    const error = outcomes.shift();
    if (error) throw new Error(error);
    return { facts: host("b", { neighbors: [] }), run: "b" };
  };
  const neighbors = new Neighbors({
    ...{ boot: "a", peerUrls: urlsOf("a"), validMs: 1_000, transport, clock: systemClock },
    mayContact: () => true,
    logger: fakeLogger({ warn: (_, fields) => void logged.push(fields?.["error"]) }),
  });
  while (outcomes.length > 0) await neighbors.poll(host("a"), urlsOf("b"), () => false);
  assert.deepEqual(logged, ["timeout", "no route", "timeout"]);
});
