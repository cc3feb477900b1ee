/** The current code opens all data that earlier releases stored. generate.ts makes the fixtures. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { connect } from "#client";
import { holdfastCommand, run, type Server, temporaryDirectory } from "../harness/process.ts";
import { type Contents, identityFlags, NAMES, readContents, startMembers } from "./cluster.ts";

const FIXTURES = join(import.meta.dirname, "fixtures");
const RELEASES = readdirSync(FIXTURES)
  .filter((name) => name.endsWith(".json"))
  .map((name) => name.slice(0, -".json".length));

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

test("stored data: fixtures exist for Holdfast 0.1.0", () => {
  assert.ok(RELEASES.includes("6ad8924"));
});

for (const release of RELEASES) {
  const expected = JSON.parse(readFileSync(join(FIXTURES, `${release}.json`), "utf8")) as Contents;

  test(`stored data of ${release}: three data directories → the same cluster`, async (t) => {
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
    ["snapshot", ["snap.db"]],
    ["backups", ["--from=backups", "--bump-revision=0"]],
  ] as const) {
    test(`stored data of ${release}: ${what} restored → the same state`, async (t) => {
      const directory = unpack(release);
      const { program, args } = holdfastCommand();
      const restore = ["utl", "snapshot", "restore", ...source, ...identityFlags("new", ["new"])];
      const { code, stderr } = await run(program, [...args, ...restore], { cwd: directory });
      assert.equal(code, 0, stderr);
      const servers = await start(t, directory, ["new"]);
      for (const server of servers) {
        // A restore drops the alarms of the old members.
        assert.deepEqual((await readContents(server)).state, { ...expected.state, alarms: [] });
      }
      await assertWritable(servers, expected.state.revision);
    });
  }
}
