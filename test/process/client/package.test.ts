/**
 * `holdfast-client` and `holdfast/client` as users get them: from a tarball, into an empty project.
 * The long suite adds the other package managers, test runners and runtimes.
 */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, describe, test } from "node:test";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import {
  ROOT,
  run,
  type Server,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";

const TOOLS = [
  "@yarnpkg/cli-dist@4.19.0",
  "bun@1.5.0",
  "jest@30.5.2",
  "pnpm@12.31.0",
  "typescript@5.9.3",
  "vitest@5.1.2",
  "yarn@1.22.22",
];
const ESBUILD = join(ROOT, "node_modules", ".bin", "esbuild");
const NPM_FLAGS = ["--no-audit", "--no-fund", "--loglevel=error", "--prefer-offline"];

/** Uses `connect` and `ClientError`, and is valid as JavaScript and as TypeScript. */
const USE = `
async function use() {
  const client = connect({ endpoints: String(process.env.ENDPOINTS), namespace: Math.random() + "/" });
  const map = await client.liveMap("m/");
  await client.kv.put("m/bytes", Uint8Array.of(104, 105), { ttlSeconds: 60 });
  const count = await client.withLock("lock", ({ signal }) => client.kv.increment("n", 2, { signal }));
  for await (const _ of map) if (map.has("m/bytes")) break;
  const refusal = await client.lease.revoke(BigInt(1)).catch((error) => error);
  client.close();
  return [map.get("m/bytes"), count, refusal instanceof ClientError && refusal.id].join(" ");
}
`;
const RESULT = "hi 2 LeaseNotFound";
const PRINT = `${USE}void use().then(console.log);\n`;
const EXPECT = `${USE}test("use", async () => expect(await use()).toBe("${RESULT}"), 60000);\n`;

const EMBED = `
import { startMember } from "holdfast";
const member = await startMember({ dataDirectory: "data" });
console.log(await (await member.connect()).kv.increment("n"));
await member.close();
`;

/** Uses the package that its argument specifies, and prints the globals that have changed. */
const COMPARE_GLOBALS = `
function globals() {
  const found = new Map();
  const record = (path, object) => {
    if (Object(object) !== object) return;
    for (const key of Reflect.ownKeys(object)) {
      const { value, get } = Object.getOwnPropertyDescriptor(object, key);
      found.set(path + "." + String(key), get ?? value);
    }
  };
  for (const name of Object.getOwnPropertyNames(globalThis)) {
    record(name, globalThis[name]);
    record(name + ".prototype", globalThis[name]?.prototype);
  }
  return found;
}
globals(); // Node.js defines some globals when they are first read.
const before = globals();
const { ClientError, connect } = await import(process.argv[2]);
${USE}
console.log(await use());

async function dispose() {
  using client = connect({ endpoints: process.env.ENDPOINTS });
  await client.kv.put("primary", "dc1");
  using map = await client.liveMap("primary");
  await using guard = await client.guard({ key: "primary" });
  return client;
}
await (await dispose()).kv.get("primary").catch((error) => console.log(error.message));

const after = globals();
const paths = new Set([...before.keys(), ...after.keys()]);
console.log([...paths].filter((path) => !Object.is(before.get(path), after.get(path))));
`;

function filesOf(name: string): Record<string, string> {
  const imported = `import { ClientError, connect } from "${name}";\n`;
  const required = `const { ClientError, connect } = require("${name}");\n`;
  return {
    "package.json": '{ "name": "app", "private": true }',
    "import.mjs": imported + PRINT,
    "require.cjs": required + PRINT,
    "both.cjs": `import("${name}").then(({ Client }) => console.log(Client === require("${name}").Client));`,
    "commonjs.ts": imported + PRINT,
    "module.mts": imported + PRINT,
    "jest.test.js": required + EXPECT,
    "vitest.spec.mjs": `import { expect, test } from "vitest";\n${imported}${EXPECT}`,
  };
}

let folder: string;
let server: Server;
const tarballs = new Map<string, string>();
const tool = (path: string): string => join(folder, "tools", "node_modules", path);

async function succeeds(cwd: string, program: string, words: string[], more = {}): Promise<string> {
  const PATH = `${dirname(process.execPath)}:${process.env.PATH ?? ""}`;
  const env = { PATH, ENDPOINTS: server.address, ...more };
  const { code, stdout, stderr } = await run(program, words, { cwd, env, deadlineMs: 500_000 });
  assert.equal(code, 0, `${program} ${words.join(" ")}\n${stdout}${stderr}`);
  return stdout.trim();
}

function projectFor(name: string, manager: string): string {
  const project = join(folder, `${name.replace("/", "-slash-")}-${manager}`);
  mkdirSync(project);
  for (const [file, text] of Object.entries(filesOf(name)))
    writeFileSync(join(project, file), text);
  return project;
}

async function assertLoads(project: string, node = [process.execPath]): Promise<void> {
  const [program = "", ...words] = node;
  const printed = (file: string) => succeeds(project, program, [...words, file]);
  assert.equal(await printed("import.mjs"), RESULT);
  assert.equal(await printed("require.cjs"), RESULT);
  assert.equal(await printed("both.cjs"), "true");
}

/** Without `skipLibCheck`, so that the package's own declarations are checked too. */
async function assertCompiles(project: string, tsc: string): Promise<void> {
  const types = ["--types", "node", "--typeRoots", join(ROOT, "node_modules", "@types")];
  for (const [module, files] of [
    ["commonjs", ["commonjs.ts"]],
    ["nodenext", ["commonjs.ts", "module.mts"]],
  ] as const) {
    const flags = ["--strict", "--target", "es2022", "--module", module, "--outDir", module];
    await succeeds(project, tsc, [...flags, ...types, ...files]);
    for (const file of files) {
      const compiled = join(module, file.replace(/ts$/, "js"));
      assert.equal(await succeeds(project, process.execPath, [compiled]), RESULT);
    }
  }
}

before(async () => {
  folder = temporaryDirectory("client-package");
  server = await start("holdfast");
  await succeeds(ROOT, process.execPath, ["tools/build/setup.mjs"]);
  const pack = async (path: string): Promise<string> => {
    const flags = ["--ignore-scripts", "--loglevel=error", "--pack-destination", folder];
    return join(folder, await succeeds(ROOT, "npm", ["pack", path, ...flags]));
  };
  tarballs.set("holdfast-client", await pack("./dist/client"));
  // The tests that need the rest are skipped for the same reason.
  if (SKIP_UNLESS_LONG) return;
  tarballs.set("holdfast/client", await pack("."));
  const tools = join(folder, "tools");
  mkdirSync(tools);
  // Bun and pnpm put their programs in place by install scripts. Both Yarns have the same command.
  writeFileSync(join(tools, "package.json"), '{ "allowScripts": { "bun": true, "pnpm": true } }');
  await succeeds(tools, "npm", ["install", ...NPM_FLAGS, "--force", ...TOOLS]);
});

after(async () => {
  await server?.dispose();
  rmSync(folder, { recursive: true, force: true });
});

for (const name of ["holdfast-client", "holdfast/client"]) {
  const isSmall = name === "holdfast-client";
  const long = { skip: SKIP_UNLESS_LONG };
  const [packageName = ""] = name.split("/");

  describe(name, { skip: !isSmall && SKIP_UNLESS_LONG }, () => {
    let project: string;
    const tarball = (): string => tarballs.get(name) ?? assert.fail("it was not packed");
    before(async () => {
      project = projectFor(name, "npm");
      await succeeds(project, "npm", ["install", ...NPM_FLAGS, tarball()]);
    });

    test("npm: import and require work, with the same classes", () => assertLoads(project));

    test("TypeScript: commonjs and nodenext compile and run", () =>
      assertCompiles(project, join(ROOT, "node_modules", ".bin", "tsc")));

    test("esbuild: bundles into an ES module and into CommonJS", async () => {
      for (const [format, file] of Object.entries({ esm: "out.mjs", cjs: "out.cjs" })) {
        const flags = ["--bundle", "--platform=node", `--format=${format}`, `--outfile=${file}`];
        await succeeds(project, ESBUILD, ["import.mjs", ...flags]);
        assert.equal(await succeeds(project, process.execPath, [file]), RESULT);
      }
    });

    test("the library and `using` work, and no global changes", async () => {
      writeFileSync(join(project, "globals.mts"), COMPARE_GLOBALS);
      const printed = await succeeds(project, process.execPath, ["globals.mts", name]);
      assert.equal(printed, `${RESULT}\nthe client is closing\n[]`);
    });

    test("TypeScript 5: commonjs and nodenext compile and run", long, () =>
      assertCompiles(project, tool("typescript/bin/tsc")),
    );

    test("Jest: passes without flags or configuration", long, async () => {
      await succeeds(project, tool(".bin/jest"), ["jest.test.js"]);
    });

    test("Vitest: passes", long, async () => {
      await succeeds(project, tool(".bin/vitest"), ["run", "vitest.spec.mjs"]);
    });

    test("Bun: import and require work", long, () => assertLoads(project, [tool(".bin/bun")]));

    test("pnpm: import and require work", long, async () => {
      const other = projectFor(name, "pnpm");
      await succeeds(other, tool(".bin/pnpm"), ["add", "--ignore-scripts", tarball()]);
      await assertLoads(other);
      if (isSmall) return;
      // As the manual says: without install scripts, and left out of the bundle.
      writeFileSync(join(other, "embed.mjs"), EMBED);
      const flags = ["--bundle", "--platform=node", "--format=esm", "--external:holdfast"];
      await succeeds(other, ESBUILD, ["embed.mjs", ...flags, "--outfile=out.mjs"]);
      assert.equal(await succeeds(other, process.execPath, ["out.mjs"]), "1");
    });

    test("Yarn 1: import and require work", long, async () => {
      const other = projectFor(name, "yarn");
      const registry = await succeeds(other, "npm", ["config", "get", "registry"]);
      await succeeds(other, tool("yarn/bin/yarn.js"), ["add", "--registry", registry, tarball()]);
      await assertLoads(other);
    });

    test("Yarn 4 with Plug'n'Play: import and require work", long, async () => {
      const other = projectFor(name, "berry");
      // Yarn supports `import` only if the project or a dependency declares this.
      writeFileSync(join(other, "package.json"), '{ "name": "app", "type": "module" }');
      const yarn = tool("@yarnpkg/cli-dist/bin/yarn.js");
      const registry = await succeeds(other, "npm", ["config", "get", "registry"]);
      await succeeds(other, yarn, ["add", `${packageName}@file:${tarball()}`], {
        YARN_NPM_REGISTRY_SERVER: registry,
        YARN_UNSAFE_HTTP_WHITELIST: new URL(registry).hostname,
      });
      await assertLoads(other, [yarn, "node"]);
    });

    if (isSmall) {
      test("it installs one package of under 1 MB, without native code or scripts", (t) => {
        const modules = join(project, "node_modules");
        assert.deepEqual(
          readdirSync(modules).filter((one) => !one.startsWith(".")),
          [name],
        );
        const root = join(modules, name);
        const files = readdirSync(root, { recursive: true, encoding: "utf8" }).filter((file) =>
          statSync(join(root, file)).isFile(),
        );
        const bytes = files.reduce((sum, file) => sum + statSync(join(root, file)).size, 0);
        t.diagnostic(`${bytes} bytes in ${files.length} files`);
        assert.ok(bytes < 1_000_000);
        assert.deepEqual(
          files.filter((file) => !/\.(m?[jt]s|json|md)$|^LICENSE$/.test(file)),
          [],
        );
        assert.equal(
          JSON.parse(readFileSync(join(root, "package.json"), "utf8")).scripts,
          undefined,
        );
      });
    } else {
      test("both packages in one project: types and errors pass from one to the other", async () => {
        await succeeds(project, "npm", [
          "install",
          ...NPM_FLAGS,
          `${tarballs.get("holdfast-client")}`,
        ]);
        const program = `
          import { startMember } from "holdfast";
          import { Client } from "holdfast/client";
          import * as small from "holdfast-client";
          const member = await startMember({ dataDirectory: "data" });
          const client: small.Client = await member.connect();
          const error: unknown = await client.lease.revoke(1n).catch((thrown) => thrown);
          console.log(client instanceof Client, small.isRefusal(error, "LeaseNotFound"));
          await member.close();`;
        writeFileSync(join(project, "mixed.mts"), program);
        const types = ["--types", "node", "--typeRoots", join(ROOT, "node_modules", "@types")];
        const tsc = join(ROOT, "node_modules", ".bin", "tsc");
        await succeeds(project, tsc, ["--strict", "--module", "nodenext", ...types, "mixed.mts"]);
        assert.equal(await succeeds(project, process.execPath, ["mixed.mjs"]), "true true");
      });
    }
  });
}
