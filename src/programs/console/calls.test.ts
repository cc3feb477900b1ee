import assert from "node:assert/strict";
import { test } from "node:test";
import { dispatch } from "./calls.ts";

test("console: commands in findings and in the fleet's plan → they name the endpoints", async () => {
  const text = "run `holdfast ctl fleet drain a`";
  const monitor = {
    cluster: async () => ({ findings: [{ action: text }] }),
    currentFleet: async () => ({ plan: { text } }),
  };
  for (const name of ["cluster", "fleet"]) {
    const view = await dispatch(name, { monitor, client: { endpoints: ["a:1", "b:1"] } });
    assert.match(JSON.stringify(view), /`ETCDCTL_ENDPOINTS=a:1,b:1 holdfast ctl fleet drain a`/);
  }
});
