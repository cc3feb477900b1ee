/** `undo` against Holdfast and etcd with small limits. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { after, before, describe, test } from "node:test";
import { Flags, parseFlags } from "#cli";
import { type Client, connect, op } from "#client";
import { checkSameTimeline, positionOf, Spool, UndoWriter } from "#undo";
import { AuthClient, grant, READ, READWRITE } from "../../../../test/support/harness/auth.ts";
import { ctl, type CtlOptions, CtlRun } from "../../../../test/support/harness/ctl.ts";
import {
  cleanEnv,
  hasEtcd,
  holdfastCommand,
  poll,
  type Server,
  start,
  temporaryDirectory,
} from "../../../../test/support/harness/process.ts";
import type { Context } from "../context.ts";
import { undo } from "./command.ts";
import { planFrom } from "./plan.ts";
import { readRequest } from "./request.ts";

const LIMITS = ["--max-txn-ops=10", "--max-request-bytes=20000", "--bcrypt-cost=4"];
const DIRECTORY = temporaryDirectory("undo");
const BACKUPS = join(DIRECTORY, "backups");
const BACKUP_FLAGS = [`--backup-location=${BACKUPS}`, "--backup-log-period=100ms"];

/** The revision and time in the name of the newest backup file. */
function newestBackup(): { revision: number; time: string } {
  const names = readdirSync(BACKUPS).flatMap((name) => readdirSync(join(BACKUPS, name)));
  const newest =
    names
      .filter((name) => /\.(db|wal)$/.test(name))
      .sort()
      .at(-1) ?? "";
  return { revision: Number(/_r(\d+)_/.exec(newest)?.[1]), time: newest.slice(0, 24) };
}

test("undo: every example is a valid command line", () => {
  for (const { line } of undo.examples) {
    const flags = new Flags(undo.flags);
    const { args } = parseFlags(line.split(" ").slice(2), flags);
    assert.equal(readRequest(args, flags).selection.length, 1, line);
  }
});

test("undo: a doubtful command line is refused before anything is sent", async () => {
  const refusals: [string[], RegExp][] = [
    [["", "--to-revision=2"], /not empty.*--all-keys/],
    [["--to-revision=2"], /not empty/],
    [["a", "b", "--to-revision=2"], /one prefix/],
    [["a", "--all-keys", "--to-revision=2"], /takes no prefix/],
    [["a"], /needs --to-revision/],
    [["a", "--to-time=2026-11-21T15:04:00Z"], /needs --from.*keeps no times/],
    [["a", "--to-revision=2", "--allow-other-cluster"], /needs --from/],
    [["a", "--to-revision=0"], /1 or higher/],
    [["a", "--to-revision=2", "--leased=yes"], /skip, live, all/],
  ];
  for (const [words, message] of refusals) {
    const { code, stderr } = await ctl(["undo", "--endpoints=unix://none", "--yes", ...words]);
    assert.equal(code, 128, stderr);
    assert.match(stderr, message);
  }
});

test("undo: a wipe or restore after the preview is noticed", () => {
  const seen = { revision: 9, clusterId: 1n, incarnation: "a" };
  checkSameTimeline(seen, { ...seen, revision: 10 });
  for (const change of [{ revision: 8 }, { clusterId: 2n }, { incarnation: "b" }]) {
    assert.throws(() => checkSameTimeline(seen, { ...seen, ...change }), /wiped or restored/);
  }
});

for (const kind of ["holdfast", "etcd"] as const) {
  const skip = kind === "etcd" && !hasEtcd() && "needs etcd";
  describe(`undo on ${kind}`, { skip }, () => {
    let server: Server;
    let client: Client;
    const wordsOf = (line: string) => ["undo", `--endpoints=${server.address}`, ...line.split(" ")];
    const run = (line: string, options?: CtlOptions) => ctl(wordsOf(line), options);
    const put = async (key: string | Buffer, value: string, lease = 0n) =>
      (await client.kv.put(key, value, { lease })).header.revision;
    const remove = (key: string) => client.kv.delete(key, { prefix: true });
    const stored = async (prefix: string) =>
      (await client.kv.get(prefix, { prefix: true })).kvs.map(
        ({ key, value }) => `${key.toString("latin1")}=${value.toString()}`,
      );
    const fill = async (prefix: string, count: number, value: string) => {
      let revision = 0;
      for (let at = 0; at < count; at += 5) {
        const puts = [0, 1, 2, 3, 4].map((more) => op.put(`${prefix}${100 + at + more}`, value));
        revision = (
          await client.kv
            .txn()
            .andThen(...puts)
            .commit()
        ).header.revision;
      }
      return revision;
    };
    /** Runs `meanwhile` between the preview and the answer "yes". */
    const runAround = (line: string, meanwhile: () => Promise<unknown>) =>
      new CtlRun(wordsOf(line), { input: "yes\n", onPrompt: meanwhile });

    before(async () => {
      server = await start(kind, { flags: [...LIMITS, ...(kind === "etcd" ? [] : BACKUP_FLAGS)] });
      client = connect({ endpoints: [server.address] });
    });
    after(async () => {
      client?.close();
      await server?.dispose();
    });

    test("undo: previews, asks, writes what watchers see, and can itself be undone", async () => {
      await put(Buffer.from("a/\xff\n", "latin1"), "binary");
      await put("a/changed", "old");
      const good = await put("a/same", "same");
      const wanted = await stored("a/");
      await client.kv.delete(Buffer.from("a/\xff\n", "latin1"));
      await put("a/changed", "new");
      await put("a/extra", "x");
      const last = await put("a0", "outside");
      const wrong = await stored("a");
      const line = `a/ --to-revision=${good}`;
      assert.deepEqual(await run(`${line} --dry-run --yes`), {
        code: 0,
        stderr: "",
        stdout:
          `Going back to revision ${good}, from the cluster's history:\n` +
          '  change  a/changed\n  delete  a/extra\n  create  "a/\\xff\\n"\n' +
          "1 to create, 1 to change, 1 to delete.\n",
      });
      assert.match((await run(line, { input: "yes\n" })).stderr, /not a terminal.*--yes/);
      for (const input of ["no\n", ""]) {
        assert.equal((await run(line, { onPrompt: () => undefined, input })).code, 1);
      }
      assert.deepEqual(await stored("a"), wrong);
      const done = await run(line, { onPrompt: () => undefined, input: "yes\n" });
      assert.equal(done.code, 0, done.stderr);
      assert.deepEqual(await stored("a"), [...wanted, "a0=outside"]);
      for await (const { events } of client.watch("a/", { prefix: true, startRevision: last })) {
        assert.equal(events.length, 3);
        break;
      }
      assert.match((await run(line)).stdout, /0 to create, 0 to change, 0 to delete/);
      const [, revert] = /To revert this: holdfast ctl undo (.*)/.exec(done.stdout) ?? [];
      assert.ok(revert?.includes(` --endpoints=${server.address} `), revert);
      assert.equal((await ctl(`undo ${revert} --yes`.split(" "))).code, 0);
      assert.deepEqual(await stored("a"), wrong);
    });

    test("undo: --only-deleted and --exact narrow it, and -w json prints each step", async () => {
      await put("b/1", "old");
      await put("b/10", "old");
      const good = await put("b/2", "old");
      await remove("b/1");
      const now = await put("b/2", "new");
      const { stdout } = await run(`b/1 --exact --to-revision=${good} --yes -w json`);
      const counts = { create: 1, change: 0, delete: 0, skipped: {} };
      const source = "the cluster's history";
      assert.deepEqual(
        stdout
          .trimEnd()
          .split("\n")
          .map((line) => JSON.parse(line) as unknown),
        [
          { type: "step", action: "create", key: btoa("b/1") },
          { type: "plan", revision: good, source, keep_after: now, ...counts },
          {
            type: "result",
            complete: true,
            ...counts,
            revert: { to_revision: now, keep_after: now + 1 },
          },
        ],
      );
      await run(`b/ --only-deleted --to-revision=${good} --yes`);
      assert.deepEqual(await stored("b/"), ["b/1=old", "b/10=old", "b/2=new"]);
    });

    test("undo: keeps concurrent writes, and so does a second run with --keep-after", async () => {
      const good = await fill("c/", 5, "old");
      await fill("c/", 5, "wrong");
      await remove("c/100");
      const start = await put("c/extra", "wrong");
      const line = `c/ --to-revision=${good}`;
      const first = await runAround(line, async () => {
        for (const key of ["c/100", "c/101", "c/extra"]) await put(key, "theirs");
        await remove("c/102");
      }).ended;
      const wanted = ["c/100=theirs", "c/101=theirs", "c/103=old", "c/104=old", "c/extra=theirs"];
      assert.deepEqual(await stored("c/"), wanted);
      assert.equal(first.code, 7);
      assert.match(first.stdout, /skip {4}c\/102 {2}\(a later write is kept\)/);
      assert.match(first.stderr, new RegExp(`4 keys were not put back.*--keep-after ${start}\n`));
      const second = await run(`${line} --yes --keep-after=${start}`);
      assert.match(second.stdout, /0 to delete.\n4 skipped/);
      assert.deepEqual(await stored("c/"), wanted);
    });

    test("undo: stays within the server's limits, stops at a signal, and continues", async () => {
      await fill("d/large", 10, "x".repeat(3_500));
      const good = await fill("d/small", 150, "old");
      const wanted = (await stored("d/")).with(0, "d/large100=theirs");
      const { header } = await remove("d/");
      const line = `d/ --to-revision=${good}`;
      const first = runAround(line, () => put("d/large100", "theirs"));
      await first.until((stdout) => stdout.includes("a later write is kept"));
      first.interrupt();
      const { code, stdout } = await first.ended;
      assert.equal(code, 130);
      assert.match(stdout, /and 140 more; --dry-run lists all/);
      assert.match(stdout, new RegExp(`Stopped: ${(await stored("d/")).length - 1} created`));
      await run(`${line} --yes --keep-after=${header.revision}`);
      assert.deepEqual(await stored("d/"), wanted);
    });

    test("undo: a change that was already made counts as done, and one too large is reported", async () => {
      const outcomes: string[] = [];
      const writer = new UndoWriter({ client, options: {} }, (step) =>
        outcomes.push(step.action === "skip" ? step.reason : step.action),
      );
      const value = Buffer.from("v");
      const change = { action: "create", key: "e/1", value, lease: 0n, modRevision: 0 } as const;
      await writer.write([change]);
      await writer.write([change, { ...change, key: "e/2", value: Buffer.alloc(900_000) }]);
      assert.deepEqual(outcomes, ["create", "create", "too-large"]);
    });

    if (kind === "holdfast") {
      test("undo: a full prefix → the deletes are made, and a second run restores the rest", async () => {
        const quota = (line: string) =>
          ctl([`--endpoints=${server.address}`, "quota", ...line.split(" ")]);
        const good = await fill("quota/a", 10, "old");
        await remove("quota/a");
        const keepAfter = await fill("quota/z", 10, "junk");
        assert.equal((await quota("set prefix quota/ --keys 10")).code, 0);
        const line = `quota/ --to-revision=${good} --keep-after=${keepAfter} --yes`;
        const first = await run(line);
        assert.equal(first.code, 7, first.stderr);
        assert.match(first.stdout, /skipped: its prefix has reached its quota/);
        assert.deepEqual(await stored("quota/z"), []);
        assert.equal((await run(line)).code, 0);
        assert.equal((await stored("quota/a")).length, 10);
        assert.equal((await quota("delete prefix quota/")).code, 0);
      });
    }

    test("undo: leased keys stay as they are unless --leased says otherwise", async () => {
      const lease = async () => (await client.lease.grant(600)).id;
      const [alive, gone, late] = [await lease(), await lease(), await lease()];
      await put("f/alive", "v", alive);
      await put("f/gone", "v", gone);
      const good = await put("f/late", "v", late);
      await client.lease.revoke(gone);
      await remove("f/");
      await put("f/lock", "held", alive);
      const line = `f/ --to-revision=${good}`;
      assert.match((await run(`${line} --yes`)).stdout, /4 skipped: it has or had a lease/);
      assert.deepEqual(await stored("f/"), ["f/lock=held"]);
      const live = await runAround(`${line} --leased=live`, () => client.lease.revoke(late)).ended;
      assert.match(live.stdout, /1 skipped: its lease has.*Done.*1 skipped: its lease has/s);
      assert.deepEqual(await stored("f/"), ["f/alive=v"]);
      assert.equal((await run(`${line} --leased=all --yes`)).code, 0);
      const { kvs } = await client.kv.get("f/", { prefix: true });
      assert.deepEqual(
        kvs.map((kv) => kv.lease),
        [alive, 0n, 0n],
      );
    });

    test("undo: survives a compaction after the preview, and explains one before it", async () => {
      await put("compact_rev_key", "1");
      const good = await put("g", "old");
      await put("g", "wrong");
      const now = await put("compact_rev_key", "2");
      const line = `--all-keys --to-revision=${good}`;
      const done = await runAround(line, () => client.kv.compact(now)).ended;
      assert.equal(done.code, 0, done.stderr);
      assert.deepEqual(
        [await stored("g"), await stored("compact")],
        [["g=old"], ["compact_rev_key=2"]],
      );
      assert.match((await run(line)).stderr, /has been compacted.*--from/);
      assert.match((await run("g --to-revision=99999")).stderr, /in the future/);
    });

    test("undo --from: brings back compacted keys from a snapshot file", async () => {
      const first = await put("i/1", "first");
      await put("i/1", "second");
      await put("i/gone", "v");
      await remove("i/gone");
      const last = await put("i/2", "v");
      const path = join(DIRECTORY, `${kind}.db`);
      await ctl(["snapshot", "save", `--endpoints=${server.address}`, path]);
      await client.kv.compact((await remove("i/")).header.revision);
      const bytes = readFileSync(path);
      const refusal = async (content: Buffer, flags = "") => {
        writeFileSync(`${path}.bad`, content);
        const { code, stderr } = await run(`i/ --yes --from=${path}.bad${flags}`);
        assert.notEqual(code, 0);
        return stderr;
      };
      assert.match(await refusal(bytes.subarray(0, -32)), /\.bad has no checksum/);
      assert.match(await refusal(bytes.subarray(0, -100)), /\.bad.*truncated/);
      assert.match(await refusal(bytes, ` --to-revision=${last + 1}`), /holds revisions \d+ to/);
      assert.match(await refusal(bytes, " --to-revision=2"), /holds revisions \d+ to/);
      assert.match(await refusal(bytes, " --to-time=2026-11-21T15:04:00Z"), /holds no times/);
      assert.deepEqual(await stored("i/"), []);
      assert.equal((await run(`i/ --yes --from=${path}`)).code, 0);
      assert.deepEqual(await stored("i/"), ["i/1=second", "i/2=v"]);
      writeFileSync(`${path}.gz`, gzipSync(bytes));
      const older = await run(
        `i/ --yes --from=${path}.gz --to-revision=${first} --keep-after=${last}`,
      );
      assert.match(older.stderr, /Warning: revision \d+ has been compacted/);
      assert.deepEqual(await stored("i/"), ["i/1=second", "i/2=v"]);
      await run(`i/ --yes --from=${path}.gz --to-revision=${first}`);
      assert.deepEqual(await stored("i/"), ["i/1=first"]);
    });

    test("undo: --yes is refused if a compaction hides the deletes since its start", async () => {
      const revision = await put("hidden", "v");
      const cluster = { client, options: {} };
      const start = await positionOf(cluster, { from: "hidden", to: "hiddeo" });
      await client.kv.compact((await remove("hidden")).header.revision);
      const pair = { key: "hidden", value: Buffer.from("v"), lease: 0n, modRevision: revision };
      const earlier = { revision, isForeign: false, pairs: () => [pair] };
      const warnings: string[] = [];
      const plan = (line: string) => {
        const flags = new Flags(undo.flags);
        const { args } = parseFlags(`hidden --from=f ${line}`.split(" "), flags);
        const context = { flags, err: (text: string) => void warnings.push(text) } as Context;
        const job = { ...readRequest(args, flags), context, cluster, start, spool: new Spool() };
        return planFrom(job, earlier, "a snapshot");
      };
      await assert.rejects(plan("--yes"), new RegExp(`Nothing was changed.*after ${revision}`));
      await plan("--only-deleted");
      await plan("--yes --dry-run");
      await plan(`--yes --keep-after=${revision}`);
      assert.equal(warnings.length, 3);
    });

    if (kind === "holdfast") {
      test("undo: asks at a real terminal", async () => {
        const good = await put("tty", "old");
        await remove("tty");
        const { program, args } = holdfastCommand();
        const words = [program, ...args, "ctl", ...wordsOf(`tty --to-revision=${good}`)];
        const command = words.map((word) => `'${word}'`).join(" ");
        const terminal = spawn("script", ["-qec", command, "/dev/null"], { env: cleanEnv() });
        let shown = "";
        for await (const chunk of terminal.stdout) {
          shown += String(chunk);
          if (shown.endsWith('Type "yes": ')) terminal.stdin.write("yes\n");
        }
        assert.deepEqual(await stored("tty"), ["tty=old"], shown);
      });

      test("undo --from: finds a time in the backups, and reads them once history is gone", async () => {
        const archived = async (revision: number) => {
          await poll(
            "the WAL is archived",
            async () => newestBackup().revision === revision,
            60_000,
          );
          return newestBackup().time;
        };
        await server.says("created and verified a backup", { deadlineMs: 60_000 });
        const good = await put("j/1", "good");
        const time = await archived(good);
        const bad = await put("j/1", "bad");
        await archived(bad);
        const from = `j/ --from=${BACKUPS}`;
        const line = `${from} --to-time=${time}`;
        const heading = `Going back to revision ${good} (archived at ${time}), from the `;
        assert.ok(
          (await run(`${line} --dry-run`)).stdout.startsWith(`${heading}cluster's history`),
        );
        await client.kv.compact(bad);
        const refusals: [string, RegExp][] = [
          [`${from} --to-time=2001-01-01T00:00:00Z`, /the oldest backup in/],
          [`${from} --to-time=2999-01-01T00:00:00Z`, /end at .*before --to-time.*--to-revision/],
          [`${from} --to-revision=${bad + 1}`, /reach revision/],
          [from, /needs --to-revision or --to-time/],
          [`${from}.missing --to-revision=${good}`, /does not exist/],
        ];
        for (const [words, message] of refusals)
          assert.match((await run(`${words} --yes`)).stderr, message);
        assert.deepEqual(await stored("j/"), ["j/1=bad"]);
        const done = await run(`${line} --yes`);
        assert.ok(done.stdout.startsWith(`${heading}backups in`), done.stderr);
        assert.deepEqual(await stored("j/"), ["j/1=good"]);
      });
    }

    test("undo: a user undoes only what their roles cover, and a stranger nothing", async () => {
      await put("h/mine/1", "old");
      const good = await put("h/theirs/1", "old");
      await remove("h/");
      const admin = new AuthClient(server.address);
      await admin.addUser("ann");
      await admin.must(grant("ann", READ, "h/", "h0"));
      await admin.must(grant("ann", READWRITE, "h/mine/", "h/mine0"));
      await admin.enable();
      admin.close();
      const flags = `--to-revision=${good} --yes`;
      const stranger = await run(`h/ ${flags}`);
      assert.deepEqual([stranger.code, stranger.stdout], [1, ""]);
      const ann = `${flags} --user=ann:ann-secret`;
      assert.match((await run(`h ${ann}`)).stderr, /permission denied.*prefix that your roles/);
      const partly = await run(`h/ ${ann}`);
      assert.equal(partly.code, 7);
      assert.match(
        partly.stdout,
        /h\/theirs\/1 {2}\(this user may not write it\)\nDone: 1 created/,
      );
      assert.match((await run(`h/mine/ ${ann}`)).stdout, /0 to create/);
    });
  });
}
