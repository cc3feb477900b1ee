import assert from "node:assert/strict";
import { test } from "node:test";
import type { HttpClient } from "#io";
import { host, urlsOf } from "../../../test/support/fixtures/fleet-reports.ts";
import { httpTransport } from "./peer-api.ts";

const [URL] = urlsOf("b");
const REQUEST = { from: urlsOf("a")[0], omitsLineage: false };
const ignore = (): void => undefined;

/** The other host answers each path with a status, or with a body and status 200. */
function setUp(responses: Record<string, number | object>) {
  const asked: string[] = [];
  const request: HttpClient["request"] = async ({ target, headers }) => {
    asked.push(`${target} ${headers["x-holdfast-facts-from"]}`);
    const response = responses[target] ?? 404;
    const start = (events) => {
      events.onData(Buffer.from(JSON.stringify(response)));
      events.onEnd({});
    };
    const body = { start, pause: ignore, resume: ignore, destroy: ignore };
    return { status: typeof response === "number" ? response : 200, headers: {}, body };
  };
  const settings = { peerUrls: urlsOf("a"), electionTimeoutMs: 100 };
  return { asked, facts: httpTransport({ request, close: ignore }, settings).facts };
}

test("agent's transport: an agent or a member without one → one request for its facts", async () => {
  for (const other of [host("b"), { ...host("b"), boot: undefined, ticket: undefined }]) {
    const { asked, facts } = setUp({ "/members/facts": other });
    assert.equal((await facts(URL, REQUEST))?.facts.name, "b");
    assert.deepEqual(asked, [`/members/facts ${REQUEST.from}`]);
  }
});

test("agent's transport: etcd or a starting member → no facts; an agent's incomplete report → an error", async () => {
  assert.equal(await setUp({}).facts(URL, REQUEST), undefined);
  assert.equal(await setUp({ "/members/facts": 503 }).facts(URL, REQUEST), undefined);
  const { facts } = setUp({ "/members/facts": { ...host("b"), ticket: undefined } });
  await assert.rejects(facts(URL, REQUEST), /not an agent's report/);
});
