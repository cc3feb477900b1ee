import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { readCommandLine } from "../config/command-line.ts";
import { resolveConfig } from "../config/server-config.ts";
import { rehearseStart, tryLaterSteps } from "./import-checks.ts";

const configOf = (...flags: string[]) => resolveConfig(readCommandLine(flags).settings).config;
const clientsAt = (url: string) => [
  `--listen-client-urls=${url}`,
  `--advertise-client-urls=${url}`,
];

/** A peer of cluster c that lists the members `ids`. Resolves with its URL. */
async function peerListing(t: TestContext, ids: readonly number[]): Promise<string> {
  const members = ids.map((id) => ({ id, peerURLs: [`http://127.0.0.1:${id}`] }));
  const server = createServer((_request, response) => {
    response.setHeader("x-etcd-cluster-id", "c").end(JSON.stringify(members));
  });
  t.after(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("rehearseStart: a file that a start cannot use → a blocker that names it, and nothing is written", async () => {
  const [root, scratch] = [temporaryDirectory("files"), temporaryDirectory("scratch")];
  const bad = join(root, "bad");
  writeFileSync(bad, "no PEM");
  for (const flags of [
    [...clientsAt("https://127.0.0.1:0"), `--cert-file=${bad}`, `--key-file=${bad}`],
    [`--peer-cert-file=${bad}.crt`, `--peer-key-file=${bad}`],
    [`--auth-token=jwt,sign-method=RS256,priv-key=${bad}`],
    [`--cluster-secret-file=${bad}`],
    [`--audit-log=${bad}/audit`],
    [`--log-outputs=${bad}.d/log`],
    [`--witness-dir=${bad}`],
  ]) {
    const { blocker = "" } = await rehearseStart(configOf(...flags), undefined, scratch);
    assert.ok(blocker.includes(bad), `${flags.join(" ")}: ${blocker}`);
  }
  const fine = ["--auto-tls", `--data-dir=${root}`, `--witness-dir=${root}/a/b`];
  const config = configOf(...fine, `--audit-log=${root}/c/d`, ...clientsAt("https://127.0.0.1:0"));
  assert.deepEqual(await rehearseStart(config, undefined, scratch), {});
  assert.deepEqual(readdirSync(root), ["bad"]);
});

test("rehearseStart: only peers of the same cluster tell whether the member was removed", async (t) => {
  const tried = async (listed: readonly number[], clusterId = 0xcn, flags: string[] = []) => {
    const peerUrls = [await peerListing(t, listed)];
    const members = [1n, 2n].map((id) => ({
      id,
      name: "",
      peerUrls,
      clientUrls: [],
      isLearner: false,
    }));
    const newest = { members, removed: [], version: undefined };
    const state = { metadata: { nodeId: 1n, clusterId }, newest };
    return await rehearseStart(configOf(...flags), state, temporaryDirectory("scratch"));
  };
  assert.deepEqual(await tried([1, 2]), {});
  assert.match((await tried([2, 3])).blocker ?? "", /no longer list this member/);
  assert.deepEqual(await tried([2, 3], 0xdn), { isMembershipUnknown: true });
  const elsewhere = ["--name=a", "--initial-cluster=a=http://localhost:2380,b=http://127.0.0.1:1"];
  assert.match((await tried([1, 2], 0xcn, elsewhere)).warnings?.join() ?? "", /as a copy/);
});

test("tryLaterSteps: a client port in use, or a missing certificate → rejected", async (t) => {
  await tryLaterSteps(configOf(...clientsAt("http://127.0.0.1:0")));
  const taken = await peerListing(t, []);
  await assert.rejects(tryLaterSteps(configOf(...clientsAt(taken))), /in use/);
  const gone = ["--cert-file=/gone.crt", "--key-file=/gone.key"];
  await assert.rejects(
    tryLaterSteps(configOf(...clientsAt("https://127.0.0.1:0"), ...gone)),
    /gone/,
  );
});
