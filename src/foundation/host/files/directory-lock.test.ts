import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { lockDirectory, shareDirectory } from "../index.ts";

const HOLDER = `
import { lockDirectory } from ${JSON.stringify(new URL("./directory-lock.ts", import.meta.url).href)};
process.stdin.on("end", () => process.exit(0)).resume();
for await (const directory of (await import("node:readline")).createInterface(process.stdin)) {
  lockDirectory(directory).then(
    () => console.log("held"),
    (error) => console.log(error.message),
  );
}`;

interface Starter {
  readonly process: ChildProcess;
  /** Tries to take the lock. Resolves to "held" or the error message. */
  start(directory: string): Promise<string>;
}

function starter(t: TestContext): Starter {
  const child = spawn(process.execPath, ["--input-type=module", "-e", HOLDER], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  t.after(() => void child.kill("SIGKILL"));
  return {
    process: child,
    start: async (directory) => {
      child.stdin?.write(`${directory}\n`);
      const [chunk] = (await once(child.stdout as NodeJS.ReadableStream, "data")) as [Buffer];
      return chunk.toString().trim();
    },
  };
}

function temporary(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-lock-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

test("lockDirectory: a second process is refused with the holder's PID until the lock is released", async (t) => {
  const directory = temporary(t);
  const lock = await lockDirectory(directory);
  assert.equal(
    await starter(t).start(directory),
    `data directory ${directory} is in use by process ${process.pid}: ` +
      "stop it first, or choose another --data-dir",
  );
  await lock.release();
  assert.deepEqual(readdirSync(directory), []);
  assert.equal(await starter(t).start(directory), "held");
});

test("lockDirectory: a second lock within one process is refused too", async (t) => {
  const directory = temporary(t);
  const lock = await lockDirectory(directory);
  await assert.rejects(lockDirectory(directory), { name: "HostError" });
  await lock.release();
  await (await lockDirectory(directory)).release();
});

test("lockDirectory: kill -9 of the holder frees the lock at once, and no files accumulate", async (t) => {
  const directory = temporary(t);
  for (let round = 0; round < 3; round += 1) {
    const holder = starter(t);
    assert.equal(await holder.start(directory), "held");
    holder.process.kill("SIGKILL");
    await once(holder.process, "exit");
  }
  const lock = await lockDirectory(directory);
  assert.equal(readdirSync(join(directory, "lock")).length, 1);
  await lock.release();
});

test("lockDirectory: a holder stopped by SIGSTOP keeps the lock", async (t) => {
  const directory = temporary(t);
  const holder = starter(t);
  assert.equal(await holder.start(directory), "held");
  holder.process.kill("SIGSTOP");
  await assert.rejects(lockDirectory(directory), new RegExp(`process ${holder.process.pid}`));
});

test("lockDirectory: exactly one of several concurrent processes gets the lock", async (t) => {
  const starters = [starter(t), starter(t), starter(t)];
  const rounds = Math.max(20, Math.min(Number(process.env["FUZZ_RUNS"] ?? 40), 2000));
  for (let round = 0; round < rounds; round += 1) {
    const directory = temporary(t);
    // A lock directory left by a killed process must not matter.
    mkdirSync(join(directory, "lock"), { recursive: true });
    const answers = await Promise.all(starters.map((one) => one.start(directory)));
    assert.equal(answers.filter((answer) => answer === "held").length, 1, answers.join("\n"));
  }
});

test("lockDirectory: a long path works, and an unwritable one is an error that names it", async (t) => {
  const directory = join(temporary(t), "x".repeat(120), "y".repeat(120));
  mkdirSync(directory, { recursive: true });
  const lock = await lockDirectory(directory);
  await assert.rejects(lockDirectory(directory), { name: "HostError" });
  await lock.release();
  await assert.rejects(
    lockDirectory("/proc/none"),
    /cannot lock data directory \/proc\/none: .*ENOENT/,
  );
});

test("lockDirectory: a locked directory can be copied, and the copy is not locked", async (t) => {
  const [directory, copy] = [temporary(t), temporary(t)];
  const lock = await lockDirectory(directory);
  const entries = readdirSync(directory, { recursive: true, withFileTypes: true });
  assert.ok(entries.every((entry) => entry.isFile() || entry.isDirectory()));
  cpSync(directory, copy, { recursive: true });
  assert.equal(await starter(t).start(copy), "held");
  // Closing another descriptor of the file, as the copy did, would have released a POSIX lock.
  assert.match(await starter(t).start(directory), /in use by process/);
  await lock.release();
});

test("lockDirectory: processes take and release it in a loop → never two holders", async (t) => {
  const directory = temporary(t);
  const loop = `${HOLDER.split("\n")[1]}
    import { mkdirSync, rmdirSync } from "node:fs";
    for (let held = 0; held < 200; ) {
      const lock = await lockDirectory(process.argv[1]).catch((error) => {
        if (!/is in use/.test(error.message)) throw error;
      });
      if (lock === undefined) continue;
      held += 1;
      mkdirSync(process.argv[1] + "/inside");
      await new Promise(setImmediate);
      rmdirSync(process.argv[1] + "/inside");
      await lock.release();
    }`;
  const exits = [1, 2, 3].map(() => {
    const words = ["--input-type=module", "-e", loop, directory];
    return once(spawn(process.execPath, words, { stdio: "inherit" }), "exit");
  });
  for (const [code] of await Promise.all(exits)) assert.equal(code, 0);
});

test("shareDirectory: a stopped member's directory is being read → no member starts on it", async (t) => {
  const directory = temporary(t);
  mkdirSync(join(directory, "member"));
  writeFileSync(join(directory, "member", "format"), "");
  const readers = [shareDirectory(directory), shareDirectory(directory)];
  await assert.rejects(lockDirectory(directory), /in use by a command that reads it/);
  assert.deepEqual(readdirSync(directory), ["member"]);
  for (const reader of readers) await reader.release();
  const lock = await lockDirectory(directory);
  assert.throws(() => shareDirectory(directory), /in use by process/);
  await lock.release();
});
