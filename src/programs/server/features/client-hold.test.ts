import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeLogger } from "#fakes";
import { type HttpRequest, plainResponse } from "#io";
import { holdClients } from "./client-hold.ts";

test("holdClients: while there is a reason → API requests wait, probes pass, and a finding says why", async () => {
  let reason: string | undefined = "too few voters";
  const { service, findings } = holdClients(() => reason, fakeLogger());
  const served: string[] = [];
  const handle = service.around(({ path }) => {
    served.push(path);
    return Promise.resolve(plainResponse(200, ""));
  });
  const ask = (path: string) => handle({ path } as HttpRequest);
  const put = ask("/v3/kv/put");
  await ask("/version");
  assert.deepEqual(served, ["/version"]);
  assert.match(findings?.(true)[0]?.problem ?? "", /too few voters/);
  assert.equal(await Promise.race([service.released, Promise.resolve("held")]), "held");
  reason = undefined;
  const keepAlive = setInterval(() => {}, 1_000);
  await service.released.finally(() => clearInterval(keepAlive));
  assert.equal((await put).status, 200);
  assert.deepEqual(findings?.(true), []);
});
