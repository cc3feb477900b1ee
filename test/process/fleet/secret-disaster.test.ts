/** Loss of quorum in clusters that use the cluster secret, as the manual describes it. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { pki } from "../../support/fixtures/pki.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { keepDataOf } from "../../support/harness/disaster.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { holdfastCommand, poll, temporaryDirectory } from "../../support/harness/process.ts";
import { Shell } from "../../support/harness/shell.ts";
import { Fleet, type Host } from "./harness.ts";

const WAIT_MS = 120_000;

/** Three hosts that have stored a key, of which the second and third are then lost. */
async function loseQuorum(t: TestContext, isFleet: boolean, loss: "destroy" | "kill" = "destroy") {
  const flags = ["--bootstrap-expect=3", "--size=3", "--election-timeout=2000"];
  const fleet = await Fleet.create(t, 3, flags);
  fleet.peerScheme = "https";
  const [secret, out] = [join(fleet.directory, "secret"), join(fleet.directory, "app")];
  await pki(["init", secret]);
  await pki(["client", "app", "--cluster-secret-file", secret, "--out", out]);
  const urlOf = ({ clientUrl: url }: Host): string => url.replace("http:", "https:");
  const { program, args } = holdfastCommand();
  const members = fleet.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`);
  const start = (host: Host): Host =>
    host.launch({
      ...(!isFleet && { command: [program, ...args, `--initial-cluster=${members.join()}`] }),
      flags: [
        `--cluster-secret-file=${secret}`,
        `--listen-client-urls=${urlOf(host)}`,
        `--advertise-client-urls=${urlOf(host)}`,
      ],
    });
  const files = [`--cacert=${out}/ca.pem`, `--cert=${out}/cert.pem`, `--key=${out}/key.pem`];
  /** Repeats a command with the issued certificate until its output matches. */
  const until = (host: Host, line: string, output: RegExp) =>
    poll(
      `${line} on ${host.name}`,
      async () =>
        output.test(
          (await ctl([`--endpoints=${urlOf(host)}`, ...files, ...line.split(" ")])).stdout,
        ),
      WAIT_MS,
    );
  const [survivor, ...lost] = fleet.members.map(start) as [Host, ...Host[]];
  if (isFleet) await fleet.settled(3);
  await until(survivor, "put key kept", /OK/);
  await Promise.all(lost.map((host) => host[loss]()));
  return { fleet, survivor, lost, secret, start, until };
}

test("disaster recover: with the cluster secret → the printed commands rebuild the cluster", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const { fleet, survivor, secret, until } = await loseQuorum(t, false);
  await survivor.kill();
  const directory = temporaryDirectory("shell");
  const recover = `holdfast disaster recover ${survivor.directory} --yes`;
  const { code, stdout, stderr } = await new Shell(directory).run(recover);
  assert.equal(code, 0, stderr);
  const variables = /^ {3}export (.*)$/m.exec(stdout)?.[1]?.match(/\w+(?==FILE)/g) ?? [];
  const shell = new Shell(directory, Object.fromEntries(variables.map((name) => [name, secret])));
  t.after(() => shell.killAll());
  const commands = stdout.replaceAll(/ \\\n\s+/g, " ").match(/^ {3}holdfast .*$/gm) ?? [];
  assert.equal(commands.length, 8, stdout);
  for (const command of commands) {
    if (!command.includes("holdfast ctl")) shell.start(command);
    else await poll(command, async () => (await shell.run(command)).code === 0, WAIT_MS);
  }
  for (const host of fleet.members) await until(host, "get key", /kept/);
});

test("disaster: in a fleet with the cluster secret → empty hosts join the survivor", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const { fleet, survivor, lost, start, until } = await loseQuorum(t, true);
  const shell = new Shell(temporaryDirectory("shell"));
  const recover = `holdfast disaster ${survivor.directory} --yes`;
  // It is refused until the survivor has noticed that it has no quorum.
  await poll(recover, async () => (await shell.run(recover)).code === 0, WAIT_MS);
  lost.forEach(start);
  await fleet.settled(3);
  for (const host of fleet.members) await until(host, "get key", /kept/);
});

test("disaster: without agents, with the cluster secret → returning hosts join the survivor", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const { fleet, survivor, lost, start, until } = await loseQuorum(t, false, "kill");
  await keepDataOf(survivor.directory);
  await until(survivor, "put key recovered", /OK/);
  lost.forEach(start);
  for (const host of fleet.members) await until(host, "get key", /recovered/);
});
