/** What real members tell each other about their health, and what they do about it. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { copyFileSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { httpGet } from "#cli/http-get";
import type { Finding } from "#runbook";
import { startMember } from "../../../src/index.ts";
import { pki } from "../../support/fixtures/pki.ts";
import { prove } from "../../support/fixtures/proof.ts";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { ctl } from "../../support/harness/ctl.ts";
import {
  advice,
  health,
  keysOf,
  OF_THE_MACHINE,
  page,
  put,
  restore,
  untilVoters,
} from "../../support/harness/diagnosis.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { namespacesMissing } from "../../support/harness/network.ts";
import { Operator, quoted } from "../../support/harness/operator.ts";
import { Pki } from "../../support/harness/pki.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  holdfastCommand,
  poll,
  removeWhileInUse,
  temporaryDirectory,
} from "../../support/harness/process.ts";

type Three = readonly [ClusterMember, ClusterMember, ClusterMember];

const WAIT_MS = 60_000;

function codesIn(json: string): string[] {
  const { findings } = JSON.parse(json) as { findings: Finding[] };
  return findings
    .filter(({ state }) => !OF_THE_MACHINE.includes(state))
    .map(({ state, member }) => `${member ?? "all"} ${state}`);
}

async function untilCodes(member: ClusterMember, codes: readonly string[]): Promise<void> {
  let last = "";
  const isThere = async (): Promise<boolean> => {
    last = (await health([member], "-w", "json")).stdout;
    return last.includes('"findings"') && codesIn(last).join() === codes.join();
  };
  await poll(`the findings ${codes.join()}`, isThere, WAIT_MS).catch((error: Error) => {
    throw new Error(`${error.message}\n${last}`);
  });
}

test("health: one gRPC-only port is in reach → all members' findings, in the metric too, and --strict fails on them", async (t) => {
  const [nowhere, http] = [await freePort(), await freePort()];
  const flagsOf = (name: string): string[] =>
    name === "m1" ? [] : [`--advertise-client-urls=http://127.0.0.${name.slice(1)}:${nowhere}`];
  const three = await ProcessCluster.start("holdfast", { members: 3, flagsOf });
  t.after(() => three.dispose());
  const [m1, m2, m3] = three.members as Three;
  await m1.stop();
  m1.launch([`--listen-client-http-urls=http://127.0.0.1:${http}`]);
  await untilCodes(m1, []);
  const { code, stdout } = await health([m1]);
  assert.equal(code, 0, stdout);
  assert.match(stdout, /^3 of 3 voters respond, 1 more may fail/m);

  const operator = new Operator([m1]);
  await m3.stop();
  await untilCodes(m1, ["all no-fault-tolerance", "m3 unreachable"]);
  assert.match(
    (await health([m1])).stdout,
    /^! m3: it does not respond.*\n {4}- the cluster cannot tolerate another voter/m,
  );
  await prove(operator, ["no-fault-tolerance", "m3 unreachable"], {
    remedy: () => m3.launch(["--max-txn-ops=5"]).ready(),
  });
  await untilCodes(m1, ["all settings-changing"]);
  const [lenient, strict] = [await health([m1]), await health([m1], "--strict")];
  assert.deepEqual([lenient.code, strict.code], [0, 5], lenient.stdout);
  assert.match(strict.stdout, /a change of --max-txn-ops is in progress: .* \(m1, m2\) and \(m3\)/);
  const isCounted = async (): Promise<boolean> =>
    (await page(m3, "/metrics")).text.includes(
      'holdfast_health_findings{code="settings-changing"} 1',
    );
  await poll("the metric counts it", isCounted, WAIT_MS);
  await prove(operator, "settings-changing", { says: /correct m3/, remedy: () => m3.restart() });

  await Promise.all([m2.kill(), m3.kill()]);
  await untilCodes(m1, ["all no-quorum", ...(await inListOrder(m1))]);
  await prove(operator, "no-quorum", { remedy: () => [m2.launch(), m3.launch()] });
});

/** The findings about m1 without a leader and two dead members, in the order of the member list. */
async function inListOrder({ client }: ClusterMember): Promise<string[]> {
  const { members } = await client.must(METHODS.memberList, {});
  return members.map(({ name }) => `${name} ${name === "m1" ? "isolated" : "unreachable"}`);
}

test("files: the only member's data directory is deleted → it takes no write, and its data can be saved and restored", async (t) => {
  const one = await ProcessCluster.start("holdfast", { members: 1 });
  t.after(() => one.dispose());
  const member = one.member(0);
  await put(member, "before");
  // The store is then another file than at the start.
  const tool = (...words: string[]) => ctl([`--endpoints=${member.address}`, ...words]);
  assert.equal((await tool("defrag")).code, 0);
  await sleep(2_500);
  await put(member, "still");
  for (const words of ["user add root:pw", "user grant-role root root", "auth enable"]) {
    assert.equal((await tool(...words.split(" "))).code, 0, words);
  }
  removeWhileInUse(member.dataDirectory);
  assert.match(await advice(member, "data-directory-lost"), /snapshot save/);
  assert.match((await tool("--user=root:pw", "put", "after", "v")).stderr, /server stopped/);
  assert.equal((await page(member, "/readyz")).status, 503);
  const { stdout } = await health([member], "--user=root:pw", "-w", "json");
  assert.deepEqual(codesIn(stdout), ["m1 data-directory-lost"]);

  const operator = new Operator([member], { ETCDCTL_USER: "root:pw" });
  const file = join(temporaryDirectory("rescue"), "snapshot.db");
  await prove(operator, "m1 data-directory-lost", {
    async remedy(text) {
      await operator.run(quoted(text, "holdfast ctl snapshot save").replace("FILE", file));
      await member.stop();
      await restore(member, file);
    },
  });
  assert.equal(await operator.ctl("get before --print-value-only"), "before\n");
});

test("files: one of three data directories is deleted → that member exits, and rejoins at its next start", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const three = await ProcessCluster.start("holdfast", { members: 3 });
  t.after(() => three.dispose());
  const leader = await three.leader();
  await put(leader, "before");
  removeWhileInUse(leader.dataDirectory);
  await poll("it exits", async () => !leader.isRunning, WAIT_MS);
  assert.match(leader.server.tail(), /start it again, and it rejoins/);
  leader.launch();
  await untilVoters(three, 3);
  assert.deepEqual(await keysOf(leader), ["before"]);
});

test("files: the disk has no inode left, or a key file breaks → reported before the member needs them", {
  skip: namespacesMissing(),
}, async (t) => {
  const disk = temporaryDirectory("inodes");
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=20G,nr_inodes=100", "tmpfs", disk]);
  const { certFile, keyFile } = new Pki().issue("server");
  const flags = [`--cert-file=${certFile}`, `--key-file=${keyFile}`, `--witness-dir=${disk}/w`];
  t.after(() => execFileSync("umount", ["--lazy", disk]));
  const one = await ProcessCluster.start("holdfast", {
    members: 1,
    flags,
    directoryOf: () => disk,
  });
  t.after(() => one.dispose());
  const member = one.member(0);
  let files = 0;
  const fill = (): void =>
    assert.throws(() => {
      for (; ; files += 1) writeFileSync(join(disk, `file-${files}`), "");
    }, /ENOSPC/);
  fill();
  // The member frees an inode whenever it finishes with a temporary file.
  using filling = setInterval(fill, 10);
  const key = readFileSync(keyFile);
  writeFileSync(keyFile, "");
  const operator = new Operator([member]);
  await prove(operator, "m1 tls-files-unusable", {
    says: /server.key/,
    remedy: () => writeFileSync(keyFile, key),
  });
  // A witness file that exists is written in place.
  for (const name of readdirSync(`${disk}/w`)) renameSync(`${disk}/w/${name}`, `${disk}/${name}`);
  await put(member, "k");
  await operator.until("why the witness fails", ({ findings }) =>
    findings.some(({ problem }) => /witness cannot be written: ENOSPC/.test(problem)),
  );
  await prove(operator, ["m1 disk-unwritable", "m1 witness-failing"], {
    says: /ENOSPC.*df -i/,
    remedy() {
      clearInterval(filling);
      execFileSync("mount", ["-o", "remount,nr_inodes=1000", disk]);
    },
  });
});

test("backups: one member lacks --backup-encrypt-to → it writes none, until no member has the flag", async (t) => {
  const location = temporaryDirectory("backups");
  const { generateIdentity, identityToRecipient } = await import("age-encryption");
  const key = `--backup-encrypt-to=${await identityToRecipient(await generateIdentity())}`;
  const flags = [`--backup-location=${location}`, "--backup-log-period=200ms"];
  const two = await ProcessCluster.start("holdfast", { members: 2 });
  t.after(() => two.dispose());
  const [m1, m2] = two.members as Three;
  await Promise.all([m1.stop(), m2.stop()]);
  await Promise.all([m1.launch([...flags, key]).ready(), m2.launch(flags).ready()]);
  const files = () =>
    readdirSync(location, { recursive: true, encoding: "utf8" }).filter((name) =>
      /_(etcd|log)_/.test(name),
    );
  const isPlain = (name: string): boolean => !name.includes(".age");
  await put(m2, "k");
  await poll("an encrypted backup", async () => files().length > 0, WAIT_MS);
  await prove(new Operator([m1]), "m2 backup-unencrypted", {
    async remedy() {
      assert.deepEqual(files().filter(isPlain), []);
      await m1.restart(flags);
    },
  });
  await untilCodes(m2, []);
  await poll("a plain backup", async () => files().some(isPlain), WAIT_MS);
});

test("revocation: only one host's secret file has it → the other refuses the client too, also after a restart", async (t) => {
  const directory = temporaryDirectory("revoked");
  const at = (name: string): string => join(directory, name);
  await pki(["init", at("m1.secret")]);
  copyFileSync(at("m1.secret"), at("m2.secret"));
  const env = { ETCDCTL_CLUSTER_SECRET_FILE: at("m1.secret") };
  for (const name of ["app", "old"]) await pki(["client", name, "--out", at(name)], env);
  await pki(["revoke", "--name", "old"], env);
  const tlsOf = (name: string) => {
    const [ca, cert, key] = ["ca", "cert", "key"].map((file) =>
      readFileSync(at(`${name}/${file}.pem`)),
    );
    return { ca, cert, key };
  };
  const url = async (): Promise<string> => `https://127.0.0.1:${await freePort()}`;
  const hosts = { m1: [await url(), await url()], m2: [await url(), await url()] } as const;
  const start = (name: "m1" | "m2") => {
    const [client, peer] = hosts[name];
    const flags = {
      ...{ name, "cluster-secret-file": at(`${name}.secret`) },
      ...{ "listen-peer-urls": peer, "initial-advertise-peer-urls": peer },
      "initial-cluster": `m1=${hosts.m1[1]},m2=${hosts.m2[1]}`,
    };
    const started = startMember({ dataDirectory: at(name), listenClientUrls: [client], flags });
    t.after(async () => (await started).close());
    return started;
  };
  const isAdmitted = (name = "app"): Promise<boolean> =>
    httpGet(`${hosts.m2[0]}/livez`, { tls: tlsOf(name), timeoutMs: WAIT_MS }).then(
      () => true,
      (error: { code: string }) => (error.code === "ECONNREFUSED" ? Promise.reject(error) : false),
    );
  const first = start("m1");
  const live = () => httpGet(`${hosts.m1[0]}/livez`, { tls: tlsOf("app"), timeoutMs: WAIT_MS });
  await poll("m1 runs", () => live().then(Boolean, () => false), WAIT_MS);
  const second = start("m2");
  let wasAdmitted: boolean | undefined;
  await poll("m2 listens", async () => {
    wasAdmitted = await isAdmitted("old").catch(() => undefined);
    return wasAdmitted !== undefined;
  });
  const members = await Promise.all([first, second]);
  assert.equal(wasAdmitted, false, "a new member refuses from its first connection on");
  assert.equal(await isAdmitted(), true);

  await pki(["revoke", "--name", "app"], env);
  const words = [
    "health",
    `--endpoints=${hosts.m1[0]}`,
    `--cluster-secret-file=${at("m1.secret")}`,
    "-w",
    "json",
  ];
  const codes = async (): Promise<string> => codesIn((await ctl(words)).stdout).join();
  await poll(
    "health reports the file",
    async () => /lacks 2 revocations/.test((await ctl(words)).stdout),
    WAIT_MS,
  );
  assert.equal(await codes(), "m2 revocations-missing");
  assert.equal(await isAdmitted(), false);

  await Promise.all(members.map((member) => member.close()));
  void start("m2");
  await poll(
    "m2 listens",
    () =>
      isAdmitted().then(
        () => true,
        () => false,
      ),
    WAIT_MS,
  );
  assert.equal(await isAdmitted(), false);
  await start("m1");
  await prove(new Operator([{ address: hosts.m1[0] }], env), "m2 revocations-missing", {
    says: /copy the file from m1/,
    remedy: () => copyFileSync(at("m1.secret"), at("m2.secret")),
  });
  await poll("no finding", async () => (await codes()) === "", WAIT_MS);
});

test("disaster: the lost members return → they join the recovered one by themselves", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const three = await ProcessCluster.start("holdfast", { members: 3 });
  t.after(() => three.dispose());
  const [m1, m2, m3] = three.members as Three;
  await put(m3, "old");
  await Promise.all([m1.kill(), m2.kill(), m3.stop()]);
  const { program, args } = holdfastCommand();
  execFileSync(program, [...args, "disaster", "recover", m3.dataDirectory, "--yes"], {
    stdio: "pipe",
  });
  await m3.start();
  await put(m3, "new");
  for (const member of [m1, m2]) member.launch();
  for (const { server } of [m1, m2]) await server.says(/rejoined as voter/);
  await untilVoters(three, 3);
  assert.deepEqual(await keysOf(m1), ["new", "old"]);
});
