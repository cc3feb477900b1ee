/** The script with which the chart's pods apply their users, against a real member. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { CHART } from "../../../tools/generate/chart.ts";
import { ROOT, run, start, temporaryDirectory } from "../../support/harness/process.ts";

const SCRIPT = join(ROOT, CHART, "files/apply-users.ts");
/** The output of `npm run build`, which starts several times faster than the sources. */
const PROGRAM = join(ROOT, "bin/holdfast");
const ODD = `-a:b "c" $d é`;

test("apply-users: the users follow the files, and others are left alone", async (t) => {
  const directory = temporaryDirectory("users");
  const write = (files: Record<string, string | Buffer>): void => {
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  };
  const launcher = `#!/bin/sh\necho "$@" >>${directory}/arguments\nexec ${PROGRAM} "$@"\n`;
  writeFileSync(join(directory, "holdfast"), launcher, { mode: 0o755 });
  const { privateKey } = generateKeyPairSync("ed25519");
  write({ "token.key": privateKey.export({ type: "pkcs8", format: "pem" }) });
  const jwt = `--auth-token=jwt,sign-method=EdDSA,priv-key=${directory}/token.key`;
  const server = await start("holdfast", { flags: [jwt, "--bcrypt-cost=4"] });
  t.after(() => server.dispose());

  const env = {
    PATH: `${directory}:${process.env["PATH"]}`,
    ETCDCTL_ENDPOINTS: `127.0.0.1:${server.ports.client}`,
    ETCDCTL_COMMAND_TIMEOUT: "60s",
    ETCDCTL_DIAL_TIMEOUT: "60s",
  };
  const apply = async (code = 0): Promise<string> => {
    const result = await run(process.execPath, [SCRIPT, directory], { env, deadlineMs: 300_000 });
    assert.equal(result.code, code, result.stdout + result.stderr);
    return result.stdout + result.stderr;
  };
  const ctl = async (user: string, ...words: string[]): Promise<string> => {
    const all = ["ctl", `--user=${user}`, ...words];
    const { code, stdout, stderr } = await run(PROGRAM, all, { env });
    return code === 0 ? stdout : stderr;
  };

  write({ "users.json": '{"app": ["/app/", "-é/"]}', "root-password": "first-root" });
  assert.match(await apply(1), /key app-password .* is missing/);
  write({ "app-password": ODD });
  const log = await apply();
  assert.equal(await ctl(`app:${ODD}`, "put", "--", "-é/a", "b"), "OK\n");
  assert.match(await ctl(`app:${ODD}`, "put", "/other", "b"), /permission denied/);
  assert.match(await ctl("", "get", "/app/a"), /user name is empty/);
  assert.doesNotMatch(await apply(), /^ctl /m, "a second run changes nothing");

  await ctl("root:first-root", "role", "grant-permission", "chart:app", "read", "/one-key");
  await ctl(
    "root:first-root",
    "role",
    "grant-permission",
    "chart:app",
    "read",
    "/app/",
    "--prefix",
  );
  write({ "root-password": "second-root\n" });
  assert.match(await apply(3), /key root-password .* no newline/);
  write({ "root-password": "second-root", "users.json": '{"app": ["/app/"]}' });
  await apply();
  assert.match(await ctl("root:first-root", "user", "list"), /authentication failed/);
  assert.match(await ctl(`app:${ODD}`, "put", "--", "-é/a", "b"), /permission denied/);

  assert.equal(await ctl(`app:${ODD}`, "put", "/app/a", "b"), "OK\n");
  assert.equal(await ctl(`app:${ODD}`, "get", "/one-key"), "");

  await ctl("root:second-root", "user", "add", "by-hand:x");
  write({ "users.json": '{"lacking": ["/a/"], "next": ["/b/"]}', "next-password": "next" });
  rmSync(join(directory, "app-password"));
  assert.match(await apply(3), /key lacking-password .* is missing/);
  assert.equal(await ctl("root:second-root", "user", "list"), "by-hand\nnext\nroot\n");
  const visible = log + readFileSync(join(directory, "arguments"), "utf8");
  assert.doesNotMatch(visible, /first-root|second-root|a:b|eyJ/);
});
