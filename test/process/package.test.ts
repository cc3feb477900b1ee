/**
 * The package as a user gets it: packed, installed into an empty folder, run by its name, and
 * embedded by a small program that is type-checked against what was installed.
 */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, describe, test } from "node:test";
import { SKIP_UNLESS_LONG } from "../support/harness/long-suite.ts";
import { freePort } from "../support/harness/ports.ts";
import {
  Background,
  poll,
  probe,
  ROOT,
  run,
  temporaryDirectory,
} from "../support/harness/process.ts";

const EMBEDDING = `
import { startMember } from "holdfast";

const member = await startMember({
  dataDirectory: process.argv[2] ?? "",
  listenClientUrls: ["http://127.0.0.1:0"],
});
const url: string = member.clientUrls[0] ?? "";
const answer = await fetch(\`\${url}/health\`);
console.log(answer.status, await answer.text());
await member.close();
`;

const CLIENT = `
import { ClientError, connect, type WatchBatch } from "holdfast/client";
import { startMember } from "holdfast";

const member = await startMember({
  dataDirectory: process.argv[2] ?? "",
  listenClientUrls: ["http://127.0.0.1:0"],
});
using client = connect({ endpoints: member.clientUrls });
const watch = client.watch("k");
await watch.created;
await client.kv.put("k", "over the package");
const first: IteratorResult<WatchBatch, undefined> = await watch.next();
console.log(first.value?.events[0]?.kv.value.toString());
const refused: unknown = await client.lease.revoke(1n).catch((error: unknown) => error);
console.log(refused instanceof ClientError && refused.id);
client.close();
await member.close();
`;

const OPTIONS = {
  compilerOptions: {
    target: "es2023",
    module: "nodenext",
    moduleResolution: "nodenext",
    strict: true,
    noEmit: true,
    types: ["node"],
    typeRoots: [join(ROOT, "node_modules", "@types")],
    allowImportingTsExtensions: true,
  },
  files: ["embed.ts", "client.ts"],
};

/** Large values and the reads of a store of over 64 MiB take paths of their own. */
const SERVING = `
import { startMember } from "holdfast";

async function serve(work) {
  const member = await startMember({ dataDirectory: "data" });
  const client = await member.connect();
  const session = await client.session();
  await (await client.lock("lock", session)).unlock();
  await client.withLock("lock", ({ signal }) => client.kv.increment("starts", 1, { signal }));
  await client.election("e").lead("", () => client.kv.put("brief", "", { ttlSeconds: 60 }));
  for await (const _ of await client.liveMap("starts")) break;
  await work(client.kv);
  await member.close();
}

await serve(async (kv) => {
  await kv.put("k", "v");
  await Promise.all(Array.from({ length: 20 }, (_, at) => kv.put("s" + at, Buffer.alloc(2_000))));
  for (let at = 0; at < 50; at += 1) await kv.put("l" + at, Buffer.alloc(1_400_000));
});
await serve(async (kv) => console.log(String((await kv.get("k")).kvs[0].value)));
`;

const NPM_FLAGS = ["--no-audit", "--no-fund", "--loglevel=error", "--prefer-offline"];

/** Installs with these arguments of npm, then uses the command and the library. */
async function assertInstallsAndServes(...words: string[]): Promise<void> {
  const cwd = temporaryDirectory("installed");
  const options = { cwd, deadlineMs: 500_000 };
  writeFileSync(join(cwd, "package.json"), '{ "name": "app", "private": true }');
  writeFileSync(join(cwd, "serve.mjs"), SERVING);
  const installed = await run("npm", ["install", ...NPM_FLAGS, ...words], options);
  assert.equal(installed.code, 0, installed.stderr);
  const url = `http://127.0.0.1:${await freePort()}`;
  const server = new Background(join(cwd, "node_modules", ".bin", "holdfast"), [
    `--data-dir=${join(cwd, "member")}`,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=http://127.0.0.1:${await freePort()}`,
  ]);
  try {
    await poll("the command serves", async () => (await probe(`${url}/health`))?.status === 200);
  } finally {
    await server.end("SIGKILL");
  }
  const library = await run(process.execPath, ["serve.mjs"], options);
  assert.equal(library.stdout, "v\n", library.stderr);
}

test("package: installed from git → command and library work", {
  skip: SKIP_UNLESS_LONG,
}, async () => {
  const head = await run("git", ["rev-parse", "HEAD"], { cwd: ROOT });
  await assertInstallsAndServes(`git+file://${ROOT}#${head.stdout.trim()}`);
});

describe("package", () => {
  let folder: string;
  // Put this test's Node.js first on PATH, for npm, npx and the programs that they start.
  const env = { PATH: `${dirname(process.execPath)}:${process.env.PATH ?? ""}` };

  before(async () => {
    folder = temporaryDirectory("package");
    const app = join(folder, "app");
    mkdirSync(app);
    const packed = await run("npm", ["pack", "--pack-destination", folder, "--loglevel=error"], {
      cwd: ROOT,
      env,
      deadlineMs: 120_000,
    });
    assert.equal(packed.code, 0, packed.stderr);
    const archive = readdirSync(folder).find((name) => name.endsWith(".tgz"));
    assert.ok(archive !== undefined, packed.stdout);
    writeFileSync(
      join(app, "package.json"),
      '{ "name": "app", "private": true, "type": "module" }',
    );
    const installed = await run("npm", ["install", ...NPM_FLAGS, join(folder, archive)], {
      cwd: app,
      env,
      deadlineMs: 180_000,
    });
    assert.equal(installed.code, 0, installed.stderr);
  });
  after(() => rmSync(folder, { recursive: true, force: true }));

  test("package: holds the program, deploy/ and the manual, but no sources or tests", () => {
    const root = join(folder, "app", "node_modules", "holdfast");
    const top = readdirSync(root).sort();
    const pages = readdirSync(ROOT).filter((name) => name.endsWith(".md"));
    assert.deepEqual(
      top,
      [
        ...pages,
        "LICENSE",
        "bin",
        "deploy",
        "dist",
        "docs",
        "examples",
        "libexec",
        "package.json",
      ].sort(),
    );
    for (const directory of ["deploy", "docs", "examples"]) {
      const listOf = (base: string) => readdirSync(join(base, directory), { recursive: true });
      assert.deepEqual(new Set(listOf(root)), new Set(listOf(ROOT)));
    }
    const files = readdirSync(join(root, "dist"), { recursive: true, encoding: "utf8" });
    const strange = files.filter((name) => /\.test\.|fakes\/|(?<!\.d)\.ts$/.test(name));
    assert.deepEqual(strange, []);
    assert.ok(files.includes("index.d.ts") && files.includes("index.js"));
    assert.ok(
      files.includes("clients/client/index.d.ts") && files.includes("clients/client/index.js"),
    );
  });

  test("package: holds the licenses of the packages that are copied into the program", () => {
    const program = join(folder, "app", "node_modules", "holdfast", "dist", "program");
    const licenses = readFileSync(join(program, "LICENSES.txt"), "utf8");
    // msgpackr is only a dependency of lmdb.
    for (const name of ["lmdb", "msgpackr", "@badrap/valita"]) {
      const text = readFileSync(join(ROOT, "node_modules", name, "LICENSE"), "utf8");
      assert.ok(licenses.includes(`===== ${name} `) && licenses.includes(text.trim()), name);
    }
  });

  test("package: installed without install scripts → command and library work", async () => {
    const archive = readdirSync(folder).find((name) => name.endsWith(".tgz")) ?? "";
    await assertInstallsAndServes("--ignore-scripts", join(folder, archive));
  });

  test("package: installed with install scripts → the command is compiled", () => {
    const compiled = join(folder, "app", "node_modules", "holdfast", "dist", "program", "compiled");
    assert.ok(readdirSync(compiled).some((name) => name.startsWith("server.")));
  });

  test("package: imported under a Node.js that is older than `engines` → one sentence", async () => {
    const { engines } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
    for (const name of ["holdfast", "holdfast/client"]) {
      const code = `Object.defineProperty(process.versions, "node", { value: "26.9.0" });
        import("${name}").catch((error) => console.log(error.message));`;
      const { stdout } = await run(process.execPath, ["-e", code], { cwd: join(folder, "app") });
      const oldest = engines.node.replace(">=", "");
      assert.equal(
        stdout,
        `Holdfast needs Node.js ${oldest} or newer, but this is Node.js 26.9.0\n`,
      );
    }
  });

  test("package: npx holdfast --version → the version, as etcd prints it", async () => {
    const result = await run("npx", ["--no-install", "holdfast", "--version"], {
      cwd: join(folder, "app"),
      env,
    });
    assert.equal(result.code, 0, result.stderr);
    assert.match(result.stdout, /^etcd Version: 3\.7\.\d+\n/);
  });

  test("package: programs embed a member and use the client, with types", async () => {
    const app = join(folder, "app");
    writeFileSync(join(app, "embed.ts"), EMBEDDING);
    writeFileSync(join(app, "client.ts"), CLIENT);
    writeFileSync(join(app, "tsconfig.json"), JSON.stringify(OPTIONS));
    const tsc = join(ROOT, "node_modules", ".bin", "tsc");
    const checked = await run(tsc, ["-p", app], { cwd: app, env });
    assert.equal(checked.code, 0, checked.stdout);
    const data = join(folder, "data");
    const ran = await run(process.execPath, ["embed.ts", data], { cwd: app, env });
    assert.equal(ran.code, 0, ran.stderr);
    assert.match(ran.stdout, /^200 \{"health":"true"/m);
  });

  test("package: a program imports the client library as holdfast/client", async () => {
    const app = join(folder, "app");
    const ran = await run(process.execPath, ["client.ts", join(folder, "data2")], {
      cwd: app,
      env,
    });
    assert.equal(ran.code, 0, ran.stderr);
    assert.match(ran.stdout, /^over the package\nLeaseNotFound$/m);
  });
});
