import assert from "node:assert/strict";
import { test } from "node:test";
import { bucketEnv } from "./restore.ts";

const SERVER = { AWS_ENDPOINT_URL: "http://service", AWS_REGION: "r" };

test("bucketEnv: the caller has credentials → they are used, and never with the server's endpoints", () => {
  for (const own of [{ AWS_ACCESS_KEY_ID: "k" }, { AWS_WEB_IDENTITY_TOKEN_FILE: "/root/token" }])
    assert.deepEqual(bucketEnv(own, SERVER, false), own);
});

test("bucketEnv: the server's user → gets the server's files", () => {
  const server = { ...SERVER, HOME: "/home/s", AWS_CONFIG_FILE: "/etc/s" };
  assert.deepEqual(bucketEnv({ HOME: "/other", AWS_PAGER: "" }, server, true), server);
});

test("bucketEnv: root → reads neither a file that the server names, nor its own ~/.aws", () => {
  const env = bucketEnv({ HOME: "/root" }, { ...SERVER, AWS_WEB_IDENTITY_TOKEN_FILE: "/x" }, false);
  const none = { AWS_CONFIG_FILE: "/dev/null", AWS_SHARED_CREDENTIALS_FILE: "/dev/null" };
  assert.deepEqual(env, { ...SERVER, ...none });
});
