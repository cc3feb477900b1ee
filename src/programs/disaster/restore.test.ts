import assert from "node:assert/strict";
import { chownSync, existsSync, readdirSync, renameSync, statSync, symlinkSync } from "node:fs";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { openLmdbBackend, openStoreReadOnly } from "#backend";
import { closing } from "#base";
import { hostDisk } from "#host";
import { RECORDS } from "#wire";
import { readRecord } from "../../cluster/fleet/record.ts";
import { makeMember, temporary } from "../../../test/support/fixtures/disaster.ts";
import { CLUSTER, host } from "../../../test/support/fixtures/fleet-reports.ts";
import { askAgent, serveAgentSocket } from "./agent-socket.ts";
import { bucketEnv, restoreThroughAgent } from "./restore.ts";
import { restoreStopped } from "./with-agent.ts";

const SERVER = { AWS_ENDPOINT_URL: "http://service", AWS_REGION: "r" };

test("bucketEnv: the caller has credentials → they are used, and never with the server's endpoints", () => {
  for (const own of [{ AWS_ACCESS_KEY_ID: "k" }, { AWS_WEB_IDENTITY_TOKEN_FILE: "/root/token" }])
    assert.deepEqual(bucketEnv(own, SERVER, false), own);
});

test("bucketEnv: the server's user → gets the server's files", () => {
  const server = { ...SERVER, HOME: "/home/s", AWS_CONFIG_FILE: "/etc/s" };
  assert.deepEqual(bucketEnv({ HOME: "/other", AWS_PAGER: "" }, server, true), server);
});

test("bucketEnv: the caller sets AWS_CA_BUNDLE, as an error advises → it is used", () => {
  for (const isSameUser of [true, false])
    assert.equal(bucketEnv({ AWS_CA_BUNDLE: "/ca" }, SERVER, isSameUser).AWS_CA_BUNDLE, "/ca");
});

test("bucketEnv: root → reads neither a file that the server names, nor its own ~/.aws", () => {
  const env = bucketEnv({ HOME: "/root" }, { ...SERVER, AWS_WEB_IDENTITY_TOKEN_FILE: "/x" }, false);
  const none = { AWS_CONFIG_FILE: "/dev/null", AWS_SHARED_CREDENTIALS_FILE: "/dev/null" };
  assert.deepEqual(env, { ...SERVER, ...none });
});

function serveRestore(directory: string, carryOut: () => Promise<string>) {
  const site = { hosts: [host("a")], backups: [], location: "/backups", env: {} };
  const plan = { kind: "restore", replaces: [], revisionSeen: 0 };
  const checkRestore = async () => ({ text: "", plan, site });
  return serveAgentSocket(directory, { checkRestore, carryOut });
}

const hasDraft = (directory: string): boolean =>
  readdirSync(directory).some((name) => name.startsWith("restore.draft-"));

test("restore: a signal → removes the draft before the yes, and leaves it to the server after", async (t) => {
  const exit = t.mock.method(process, "exit", () => undefined);
  for (const isAfterYes of [false, true]) {
    const directory = temporary(t);
    let isKept: boolean | undefined;
    const hangUp = (): void => {
      process.emit("SIGHUP", "SIGHUP");
      isKept = hasDraft(directory);
    };
    const server = await serveRestore(directory, async () => (hangUp(), ""));
    t.after(() => server.close());
    const dialog = { stdout: () => {}, confirm: async () => isAfterYes || (hangUp(), false) };
    const restoreDraft = async (draft) => {
      await makeMember(draft.directory);
      return { newestRevision: 0, notes: [] };
    };
    const flags = { isGiven: () => false };
    await restoreThroughAgent(directory, dialog, { flags, env: {}, restoreDraft });
    assert.equal(isKept, isAfterYes);
  }
  assert.deepEqual(
    exit.mock.calls.map((call) => call.arguments[0]),
    [129, 129],
  );
});

test("restore: run as root, and the directory's owner puts a link in place of the draft → root does not follow it", {
  skip: process.platform !== "linux" || process.getuid() !== 0,
}, async (t) => {
  const [directory, elsewhere] = [temporary(t), temporary(t)];
  chownSync(directory, 65_534, 65_534);
  writeFileSync(`${elsewhere}/kept`, "");
  const server = await serveRestore(directory, async () => "");
  t.after(() => server.close());
  const restoreDraft = async (draft) => {
    const name = readdirSync(directory).find((one) => one.startsWith("restore.draft-"));
    const { uid, mode } = statSync(`${directory}/${name}`);
    assert.deepEqual([uid, mode & 0o777], [0, 0o700]);
    renameSync(`${directory}/${name}`, `${directory}/moved`);
    symlinkSync(elsewhere, `${directory}/${name}`);
    await makeMember(draft.directory);
    return { newestRevision: 0, notes: [] };
  };
  const dialog = { stdout: () => {}, confirm: async () => false };
  const flags = { isGiven: () => false };
  await restoreThroughAgent(directory, dialog, { flags, env: {}, restoreDraft });
  assert.deepEqual([readdirSync(elsewhere), statSync(elsewhere).uid], [["kept"], 0]);
  assert.equal(hasDraft(directory), false);
  const built = [".", ...readdirSync(`${directory}/moved`, { recursive: true })];
  assert.ok(built.includes("member/store"));
  for (const name of built) assert.equal(statSync(`${directory}/moved/${name}`).uid, 65_534, name);
});

test("restore: the draft is filling the member's disk → it is removed before the disk is full", async (t) => {
  const directory = temporary(t);
  const server = await serveRestore(directory, async () => "");
  t.after(() => server.close());
  const exited = Promise.withResolvers();
  t.mock.method(process, "exit", exited.resolve);
  const restoreDraft = async (draft) => {
    await makeMember(draft.directory);
    t.mock.method(hostDisk, "space", async () => ({ freeBytes: 100_000_000 }));
    const code = await exited.promise;
    throw new Error(`exited with ${code}, ${hasDraft(directory) ? "with" : "without"} the draft`);
  };
  let said = "";
  const restore = { flags: { isGiven: () => false }, env: {}, restoreDraft };
  await assert.rejects(
    restoreThroughAgent(
      directory,
      { stdout: () => {} },
      { ...restore, stderr: (text) => (said = text) },
    ),
    /exited with 1, without the draft/,
  );
  assert.match(said, /nothing was changed, because the restore would fill the disk of /);
});

test("restore: the command is gone when the server is done → the server removes the draft", async (t) => {
  const directory = temporary(t);
  const server = await serveRestore(directory, async () => "");
  t.after(() => server.close());
  await makeMember(`${directory}/restore.draft-ab`);
  const { offer } = await askAgent(directory, "restore");
  assert.match(
    (await askAgent(directory, `recover ${offer.id} ab/..`)).refusal,
    /no restored data/,
  );
  await askAgent(directory, `recover ${offer.id} ab 0`);
  assert.equal(existsSync(`${directory}/restore.draft-ab`), false);
});

test("restoreStopped: the host reports no fleet record → the stored size, drains and predecessors stay", async (t) => {
  const directory = temporary(t);
  const store = `${directory}/member/store`;
  await makeMember(directory);
  await makeMember(`${directory}/restore.draft-ab`, { puts: 10 });
  const older = { id: "b", incarnation: "0" };
  const record = { ...readRecord(undefined, "1"), size: 5, drained: ["x"], predecessors: [older] };
  await closing(openLmdbBackend({ directory: store }), async (backend) => {
    backend.put("cluster", RECORDS.fleet.key, Buffer.from(JSON.stringify(record)));
    await backend.commit();
  });
  const before = host("a", { cluster: CLUSTER, hasData: true });
  await restoreStopped({ directory }, { draftId: "ab", before }, { shown: [], isCopy: false }, []);
  const stored = await closing(openStoreReadOnly(store), async (backend) =>
    JSON.parse(backend.get("cluster", RECORDS.fleet.key).toString()),
  );
  assert.deepEqual(
    [stored.size, stored.drained, stored.predecessors],
    [5, ["x"], [older, CLUSTER]],
  );
  assert.equal(stored.isFromBackup, true);
});

test("restoreStopped: the host is empty, or its store is corrupt → it gets the draft's keys", async (t) => {
  for (const hasData of [false, true]) {
    const directory = temporary(t);
    if (hasData) {
      await makeMember(directory);
      writeFileSync(`${directory}/member/store/data-000001.mdb`, Buffer.alloc(65_536, 7));
    }
    await makeMember(`${directory}/restore.draft-ab`, { puts: 10 });
    const request = { draftId: "ab", before: host("a", { hasData }) };
    assert.match(await restoreStopped({ directory }, request, { shown: [] }, []), /keys +10\n/);
  }
});

test("restoreStopped: the host's cluster compacts for space → the restored data's mode replaces that", async (t) => {
  for (const compaction of [{ mode: "off" }, undefined]) {
    const directory = temporary(t);
    const draft = `${directory}/restore.draft-ab`;
    const own = { ...readRecord(undefined, "1"), compaction: { mode: "space", periodMs: 1 } };
    for (const [place, record] of [
      [directory, own],
      [draft, compaction && { compaction }],
    ] as const) {
      await makeMember(place, { puts: 10 });
      if (record === undefined) continue;
      await closing(openLmdbBackend({ directory: `${place}/member/store` }), async (backend) => {
        backend.put("cluster", RECORDS.fleet.key, Buffer.from(JSON.stringify(record)));
        await backend.commit();
      });
    }
    const before = host("a", { cluster: CLUSTER, hasData: true });
    await restoreStopped({ directory }, { draftId: "ab", before }, { shown: [] }, []);
    const stored = await closing(openStoreReadOnly(`${directory}/member/store`), async (backend) =>
      JSON.parse(backend.get("cluster", RECORDS.fleet.key).toString()),
    );
    assert.deepEqual(stored.compaction, compaction);
  }
});
