/** The programs of docs/start/languages.md, on three members of which the first is down. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { connect } from "#client";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { goProgram } from "../../support/harness/go-program.ts";
import { jetcdDirectory } from "../../support/harness/jetcd.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { parsePage, sectionOf } from "../../support/harness/pages.ts";
import { run, temporaryDirectory, UNDER_TEST } from "../../support/harness/process.ts";

const PAGE = "docs/start/languages.md";
const ADDRESSES = ["127.0.0.1:2379", "127.0.0.1:2381", "127.0.0.1:2383"];
const PYTHON = "/usr/bin/python3";
const RUN_MS_MAX = 180_000;

interface Example {
  readonly heading: string;
  readonly file: string;
  readonly skip: string | false;
  /** Builds the file in `directory`, and returns the command that runs it there. */
  readonly command: (directory: string) => Promise<string[]>;
}

function unless(name: string, program: string, ...args: string[]): string | false {
  return spawnSync(program, args).status !== 0 && `${name} is not installed`;
}

const EXAMPLES: readonly Example[] = [
  {
    heading: "Go client",
    file: "main.go",
    skip: SKIP_UNLESS_LONG || unless("Go", "go", "version"),
    command: async (directory) => [await goProgram("main", directory)],
  },
  {
    heading: "Java client",
    file: "Jobs.java",
    skip: SKIP_UNLESS_LONG || unless("Maven", "mvn", "--version"),
    command: async () => ["java", "-cp", `${await jetcdDirectory()}/*`, "Jobs.java"],
  },
  {
    heading: "Python client",
    file: "jobs.py",
    skip: unless("python3-etcd3", PYTHON, "-c", "import etcd3"),
    command: async () => [PYTHON, "jobs.py"],
  },
  {
    heading: "JSON gateway",
    file: "jobs.sh",
    skip: unless("curl", "curl", "--version") || unless("jq", "jq", "--version"),
    command: async () => ["sh", "jobs.sh"],
  },
];

let started: Promise<ProcessCluster> | undefined;
after(async () => await (await started)?.dispose());

async function startDegraded(): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.start(UNDER_TEST, { members: 3 });
  await (await cluster.followers())[0].kill();
  return cluster;
}

for (const { heading, file, skip, command } of EXAMPLES) {
  test(`languages page: ${heading} → writes, and lists every key once`, { skip }, async () => {
    const cluster = await (started ??= startDegraded());
    const [down, ...running] = cluster.members.toSorted(
      (a, b) => Number(a.isRunning) - Number(b.isRunning),
    );
    const addresses = [down, ...running].map(({ address }) => address);
    const client = connect({ endpoints: addresses, timeoutMs: RUN_MS_MAX });
    await client.kv.delete("jobs/", { prefix: true }).finally(() => client.close());
    const [{ code }] = parsePage(PAGE, sectionOf(PAGE, heading)).blocks;
    const cwd = temporaryDirectory("languages");
    const local = code.replace(/127\.0\.0\.1:\d+/g, (one) => addresses[ADDRESSES.indexOf(one)]);
    writeFileSync(join(cwd, file), local);
    const [program, ...args] = await command(cwd);
    const result = await run(program, args, { cwd, deadlineMs: RUN_MS_MAX });
    assert.equal(result.code, 0, result.stderr);
    assert.equal(result.stdout, "jobs/a queued\njobs/b queued\njobs/c queued\n", result.stderr);
  });
}
