import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "#client";
import { KnownEndpoints } from "./endpoints.ts";

test("KnownEndpoints: adds voters that responded as themselves, never with less TLS", () => {
  using client = connect({ endpoints: "https://given:1" });
  const known = new KnownEndpoints(client.endpoints);
  const urls = ["https://a:1", "http://plain:1", "https://other:1", "https://learner:1"];
  const polls = urls.map((url, at) => ({
    member: { id: BigInt(at), isLearner: url.includes("learner"), clientUrls: [url] },
    status: {},
  }));
  const after = (...seen: Parameters<KnownEndpoints["learn"]>) => {
    known.learn(...seen);
    known.applyTo(client);
    return client.endpoints;
  };
  const responders = new Map(urls.map((url, at) => [url, url.includes("other") ? 9n : BigInt(at)]));
  assert.deepEqual(after(polls, responders), ["https://given:1", "https://a:1"]);
  assert.deepEqual(after(polls, new Map()), ["https://given:1", "https://a:1"]);
  assert.deepEqual(after(polls.slice(1), new Map()), ["https://given:1"]);
});

test("KnownEndpoints: a single member behind a tunnel → its URL, which may be a twin's, is not added", () => {
  using client = connect({ endpoints: "http://tunnel:1" });
  const known = new KnownEndpoints(client.endpoints);
  const member = { id: 1n, isLearner: false, clientUrls: ["http://twin:1"] };
  known.learn([{ member, status: {} }], new Map([["http://twin:1", 1n]]));
  known.applyTo(client);
  assert.deepEqual(client.endpoints, ["http://tunnel:1"]);
});
