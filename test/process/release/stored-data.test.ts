/** The current code opens all data that earlier releases stored. generate.ts makes the fixtures. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { connect } from "#client";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import {
  holdfastCommand,
  poll,
  run,
  type Server,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { RELEASES } from "../../support/harness/release.ts";
import { identityFlags, NAMES, readContents, startMembers } from "./cluster.ts";
import { readFeatures, startFeatured } from "./featured-member.ts";
import { startOfPair } from "./replica-pair.ts";

const FIXTURES = join(import.meta.dirname, "fixtures");
/** The long suite has those between the first release and the last. */
const LONG_ONLY = new Set(Object.keys(RELEASES).slice(1, -1));

function unpack(release: string): string {
  const directory = temporaryDirectory("release");
  execFileSync("tar", ["-xzf", join(FIXTURES, `${release}.tar.gz`), "-C", directory]);
  return directory;
}

async function start(t: TestContext, directory: string, names: readonly string[]) {
  // Use a tiny quota, or the member would clear the stored NOSPACE alarm before it is compared.
  const servers = await startMembers({ directory, names, flags: ["--quota-backend-bytes=1"] });
  t.after(() => Promise.all(servers.map((server) => server.dispose())));
  return servers;
}

/** Deletes a key, which NOSPACE allows, and checks that no member was found to diverge. */
async function assertWritable(servers: readonly Server[], revision: number): Promise<void> {
  using client = connect({ endpoints: servers.map(({ url }) => url), timeoutMs: 60_000 });
  assert.equal((await client.kv.delete("large")).header.revision, revision + 1);
  for (const { url, log } of servers) {
    assert.equal((await client.kv.get("large", { endpoint: url })).count, 0);
    assert.doesNotMatch(log, /quarantin|CORRUPT|TIME_TRAVEL/);
  }
}

/** Restores into the data directory `new`. */
async function restore(directory: string, source: readonly string[]): Promise<void> {
  const { program, args } = holdfastCommand();
  const words = ["utl", "snapshot", "restore", ...source, ...identityFlags("new", ["new"])];
  const { code, stderr } = await run(program, [...args, ...words], { cwd: directory });
  assert.equal(code, 0, stderr);
}

for (const [version, release] of Object.entries(RELEASES)) {
  const json = readFileSync(join(FIXTURES, `${release}.json`), "utf8");
  const { features, ...expected } = JSON.parse(json);
  const skip = LONG_ONLY.has(version) && SKIP_UNLESS_LONG;

  test(`stored data of ${release}: three data directories → the same cluster`, {
    skip,
  }, async (t) => {
    const servers = await start(t, unpack(release), NAMES);
    for (const server of servers) assert.deepEqual(await readContents(server), expected);
    await assertWritable(servers, expected.state.revision);
    // Check that no store was replaced by a peer's copy, which would show the same contents.
    for (const { dataDirectory } of servers) {
      const files = readdirSync(dataDirectory, { recursive: true, encoding: "utf8" });
      assert.doesNotMatch(files.join("\n"), /damaged|quarantine|diverge/);
    }
  });

  for (const [what, source] of [
    ["snapshot", ["snap.db", "--bump-revision=0"]],
    ["backups", ["--from=backups", "--bump-revision=0"]],
  ] as const) {
    test(`stored data of ${release}: ${what} restored → the same state`, { skip }, async (t) => {
      const directory = unpack(release);
      await restore(directory, source);
      const servers = await start(t, directory, ["new"]);
      for (const server of servers) {
        // A restore drops the alarms of the old members.
        assert.deepEqual((await readContents(server)).state, { ...expected.state, alarms: [] });
      }
      await assertWritable(servers, expected.state.revision);
    });
  }

  if (version === "0.1.0" || version === "0.2.0") continue;

  test(`stored data of ${release}: users, quotas, compressed values and a secret → the same answers`, {
    skip,
  }, async (t) => {
    const member = await startFeatured(unpack(release));
    t.after(() => member.server.dispose());
    assert.deepEqual(await readFeatures(member), features);
  });

  test(`stored data of ${release}: encrypted backups restored → the same answers`, {
    skip,
  }, async (t) => {
    const directory = unpack(release);
    await restore(directory, ["--from=encrypted", "--identity=key.txt", "--bump-revision=0"]);
    const member = await startFeatured(directory, { name: "new" });
    t.after(() => member.server.dispose());
    assert.deepEqual(await readFeatures(member), features);
  });

  if (version === "0.3.0" || version === "0.4.0") continue;

  test(`stored data of ${release}: a replica and a revocation → both work without the voter`, {
    skip,
  }, async () => {
    const directory = unpack(release);
    const read = "get key --consistency=s";
    await using replica = await startOfPair(directory, "replica");
    assert.equal(await replica.ask(read), "key\nold\n");
    assert.notEqual((await replica.ctlAs("revoked", `${read} --command-timeout=1s`)).code, 0);

    await using voter = await startOfPair(directory, "voter");
    assert.notEqual((await voter.ctlAs("revoked", `${read} --command-timeout=1s`)).code, 0);
    await voter.ask("put key new");
    await poll(
      "the replica follows",
      async () => (await replica.ask(read)) === "key\nnew\n",
      60_000,
    );
    for (const { server } of [voter, replica]) {
      assert.doesNotMatch(server.log, /quarantin|CORRUPT|TIME_TRAVEL/);
    }
  });
}
