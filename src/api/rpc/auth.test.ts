import assert from "node:assert/strict";
import { test } from "node:test";
import { errors } from "#errors";
import { AuthStatusResponseSchema } from "#wire";
import { RpcFixture, seen } from "../../../test/support/fixtures/rpc.ts";

// Regression: clients with a password log in first, and continue without a token if authentication
// is off. The service was missing, so `etcdctl --user` gave up.
test("Auth: Authenticate and AuthStatus report that authentication is off", async () => {
  const rpc = new RpcFixture();
  const { code, message } = await rpc.call("Auth/Authenticate", Buffer.alloc(0));
  assert.deepEqual({ code, message }, seen(errors.AuthNotEnabled));
  const status = await rpc.ok("Auth/AuthStatus", Buffer.alloc(0), AuthStatusResponseSchema);
  assert.deepEqual(
    [status.enabled, status.authRevision, status.header?.revision],
    [false, 1n, 42n],
  );
});
