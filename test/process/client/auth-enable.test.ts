/** `auth enable` under watches that were opened before it, by this client and by etcd's. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "#client";
import { AuthClient, grant, READWRITE } from "../../support/harness/auth.ts";
import { etcdBinaries, DEFAULT_SERIES } from "../../support/harness/etcd-binaries.ts";
import { Background, poll, start } from "../../support/harness/process.ts";

const { etcdctl, skip } = etcdBinaries(DEFAULT_SERIES);

test("auth enable: watches with credentials go on, and one without gets no later event", {
  skip,
}, async (t) => {
  const server = await start("holdfast", { flags: ["--bcrypt-cost", "4"] });
  const admin = new AuthClient(server.address);
  t.after(() => admin.close());
  t.after(() => server.dispose());
  await admin.addUser("app");
  await admin.must(grant("app", READWRITE, "k"));
  using client = connect({
    endpoints: server.address,
    user: { name: "app", password: "app-secret" },
  });
  using stranger = connect({ endpoints: server.address });
  const { revision } = (await client.kv.put("k", "before")).header;
  const [own, anonymous] = [client.watch("k"), stranger.watch("k")];
  await Promise.all([own.created, anonymous.created]);
  const flags = [`--endpoints=${server.address}`, "--user=app:app-secret", "--dial-timeout=30s"];
  const go = new Background(etcdctl, [...flags, "watch", "k", `--rev=${revision}`]);
  t.after(() => go.end());
  await poll("the first event", () => go.stdout.includes("before"));

  await admin.enable();
  await client.kv.put("k", "after");
  assert.equal(String((await own.next()).value?.events[0]?.kv.value), "after");
  await poll("the second event", () => go.stdout.includes("after"));
  assert.equal(go.stdout, "PUT\nk\nbefore\nPUT\nk\nafter\n");
  await assert.rejects(anonymous.next(), { id: "UserEmpty" });
});
