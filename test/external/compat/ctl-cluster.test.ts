/**
 * Runs the cluster commands of `holdfast ctl` and etcdctl against the same cluster. Their output in
 * every format and their exit codes must be the same. The v2 commands run against etcd members.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { METHODS } from "../../support/harness/client.ts";
import { ProcessCluster, type ClusterMember } from "../../support/harness/cluster.ts";
import { ctl } from "../../support/harness/ctl.ts";
import {
  COMPARED_SERIES,
  etcdBinaries,
  type EtcdSeries,
} from "../../support/harness/etcd-binaries.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  compatFlags,
  poll,
  run,
  temporaryDirectory,
  UNDER_TEST,
} from "../../support/harness/process.ts";
import { goNumberErrors, ourNumberErrors } from "./number-errors.ts";

const { etcdutl, skip } = etcdBinaries();
const FORMATS = ["simple", "json", "fields", "protobuf", "table", "none"];
const HEALTHY_MS_MAX = 30_000;

interface Printed {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

const SAME_ATTEMPTS_MAX = 3;

/** Removes client log lines, and masks what varies between runs. */
function mask({ code, stdout, stderr }: Printed): Printed {
  const plain = (text: string): string =>
    text
      .replace(/^\{"level":.*\n/gm, "")
      .replace(/\b\d+(\.\d+)?(ns|µs|ms|s)\b/g, "TIME")
      // etcdctl 3.7 draws tables with box characters and prints alarms without a trailing space.
      // Ours keeps the older forms, which scripts parse.
      .replace(/[┌┬┐├┼┤└┴┘]/g, "+")
      .replaceAll("─", "-")
      .replaceAll("│", "|")
      .replace(/^(memberID:\d+) +(alarm:\w+) *$/gm, "$1 $2")
      // etcdctl 3.7 omits an empty table's bottom border, and the second "RaftTerm" of a status.
      .replace(/^(\+[-+]+\n)\1/gm, "$1")
      .replace(/^("RaftIndex" : \d+\n)"RaftTerm" : \d+\n/gm, "$1")
      // The store file may grow between the two commands.
      .replace(/\b\d\d kB\b/g, "SIZE")
      .replace(/("dbSize(?:InUse)?":|"DBSize(?:InUse)?" : )\d+/g, "$1SIZE")
      .replace(/^(Error: .*)\n\1\n$/, "$1\n");
  return { code, stdout: plain(stdout), stderr: plain(stderr) };
}

/** The etcd release to compare with: always 3.4 for the v2 API. */
function seriesOf(api: string): EtcdSeries {
  return api === "2" ? "3.4" : COMPARED_SERIES;
}

async function theirs(endpoints: string, args: readonly string[], api = "3"): Promise<Printed> {
  const words = ["--endpoints", endpoints, ...args];
  const env = { ETCDCTL_API: api };
  const printed = await run(etcdBinaries(seriesOf(api)).etcdctl, words, { env });
  return mask({ ...printed, stderr: goNumberErrors(printed.stderr) });
}

async function ours(endpoints: string, args: readonly string[], api = "3"): Promise<Printed> {
  const words = [`--compat=${seriesOf(api)}`, "--endpoints", endpoints, ...args];
  const printed = await ctl(words, { env: { ETCDCTL_API: api } });
  return mask({ ...printed, stderr: ourNumberErrors(printed.stderr) });
}

/** Sorts lines whose order is nondeterministic. */
function sorted({ code, stdout, stderr }: Printed): Printed {
  const sort = (text: string): string => text.split("\n").sort().join("\n");
  return { code, stdout: sort(stdout), stderr: sort(stderr) };
}

async function same(
  endpoints: string,
  args: readonly string[],
  { api = "3", view = (printed: Printed): Printed => printed } = {},
): Promise<Printed> {
  for (let attempt = 1; ; attempt += 1) {
    const [their, our] = await Promise.all([
      theirs(endpoints, args, api),
      ours(endpoints, args, api),
    ]);
    // Retry on a difference: sizes and indexes may have changed between the two responses.
    const isSame = isDeepStrictEqual(view(our), view(their));
    if (!isSame && attempt < SAME_ATTEMPTS_MAX) continue;
    assert.deepEqual(view(our), view(their), args.join(" "));
    return our;
  }
}

async function sameInAllFormats(endpoints: string, args: readonly string[]): Promise<void> {
  await Promise.all(FORMATS.map((format) => same(endpoints, [...args, "-w", format])));
}

/** Asserts that both tools fail alike. Runs them in turn: concurrent changes conflict (CL-10). */
async function sameRefusal(endpoints: string, args: readonly string[], api = "3"): Promise<void> {
  const their = await theirs(endpoints, args, api);
  const our = await ours(endpoints, args, api);
  assert.notEqual(their.code, 0, args.join(" "));
  assert.deepEqual(our, their, args.join(" "));
}

/** Placeholder for a new peer URL. Adding the same URL twice in one second gives the same ID. */
const FRESH = "<URL>";

async function withFreshUrl(args: readonly string[]): Promise<{ words: string[]; url: string }> {
  const url = `http://127.0.0.1:${await freePort()}`;
  return { words: args.map((arg) => arg.replace(FRESH, url)), url };
}

/** Makes a change with etcdctl, undoes it, repeats it with our ctl, and compares the output. */
async function sameChange(
  endpoints: string,
  args: readonly string[],
  { undo, api = "3" }: { undo: (text: string) => Promise<void>; api?: string },
): Promise<void> {
  const results: Printed[] = [];
  for (const program of [theirs, ours]) {
    let printed: Printed = { code: null, stdout: "", stderr: "" };
    const { words, url } = await withFreshUrl(args);
    await poll(
      `${args.join(" ")} of a healthy cluster`,
      async () => {
        printed = await program(endpoints, words, api);
        return !/unhealthy cluster|has no leader/.test(printed.stderr);
      },
      HEALTHY_MS_MAX,
    );
    await undo(printed.stdout);
    const plain = withoutIds(printed);
    results.push({ ...plain, stdout: plain.stdout.replaceAll(url, FRESH) });
  }
  assert.deepEqual(results[1], results[0], args.join(" "));
}

/** Masks the IDs of added members and their order in lists, since both depend on the time. */
function withoutIds({ code, stdout, stderr }: Printed): Printed {
  const plain = stdout
    // IDs are padded with spaces to 16 digits, and one in sixteen has a leading zero.
    .replace(/Member ( *[0-9a-f]+)(?= (added|updated|removed|to|in|from))/, (_, id: string) =>
      id.length === 16 ? "Member ID" : `Member of ${id.length}`,
    )
    .replace(/ID [0-9a-f]+(?= (added|updated|removed|to|in|from))/, "ID ID")
    .replace(/^Removed member [0-9a-f]+/, "Removed member ID")
    .replace(
      /"ID":\d+(?=,"peerURLs":\["http:\/\/127\.0\.0\.1:\d+"\](,"isLearner":true)?\})/g,
      '"ID":N',
    )
    .replace(/(?<=ETCD_INITIAL_CLUSTER=")[^"]*/, (list) => list.split(",").sort().join(","))
    .replace(/(?<="members":\[).*(?=\])/, (list) =>
      (list.match(/\{[^}]*\}/g) ?? []).sort().join(","),
    );
  return { code, stdout: plain, stderr };
}

function idIn(text: string): string {
  return /(?:Member +|with ID )([0-9a-f]+)/.exec(text)?.[1] ?? "";
}

describe("ctl cluster commands: the same output as etcdctl", { skip, timeout: 120_000 }, () => {
  let cluster: ProcessCluster;
  let leader: ClusterMember;
  let all: string;
  let one: string;

  before(async () => {
    const flags = compatFlags(UNDER_TEST);
    cluster = await ProcessCluster.start(UNDER_TEST, { members: 3, flags });
    leader = await cluster.leader();
    all = cluster.addresses.join(",");
    one = cluster.member(0).address;
  });
  after(async () => {
    await cluster?.dispose();
  });

  test("ctl member list, endpoint status, endpoint hashkv: every format (CT-17 CT-15 CT-16)", async () => {
    await sameInAllFormats(one, ["member", "list"]);
    await sameInAllFormats(one, ["member", "list", "--hex"]);
    await sameInAllFormats(all, ["endpoint", "status"]);
    await sameInAllFormats(one, ["endpoint", "status", "--cluster"]);
    await sameInAllFormats(all, ["endpoint", "hashkv"]);
    await same(all, ["endpoint", "hashkv", "--rev", "1"]);
    const future = ["endpoint", "hashkv", "--rev", "100"];
    await same(one, future);
  });

  test("ctl endpoint health: every format, in any order (CT-14)", async () => {
    for (const format of ["simple", "json", "fields"]) {
      await same(one, ["endpoint", "health", "-w", format]);
    }
    await same(all, ["endpoint", "health"], { view: sorted });
    // How wide a column is depends on how long an answer took.
    const shape = ({ stdout, ...rest }: Printed): Printed => ({
      ...rest,
      stdout: stdout.replace(/-+/g, "-").replace(/ +/g, " "),
    });
    await same(one, ["endpoint", "health", "-w", "table"], { view: shape });
  });

  test("ctl alarm list, disarm: with and without an alarm (CT-13)", async () => {
    await cluster.member(0).client.must(METHODS.alarm, {
      action: 1,
      memberId: await leader.id(),
      alarm: 1,
    });
    for (const format of ["simple", "json", "protobuf", "table"]) {
      await same(one, ["alarm", "list", "-w", format]);
    }
    await same(all, ["endpoint", "health"], { view: sorted });
    await same(all, ["endpoint", "status"]);
    const raise = async (): Promise<void> => {
      const memberId = await leader.id();
      await leader.client.must(METHODS.alarm, { action: 1, memberId, alarm: 1 });
    };
    for (const format of ["simple", "json"]) {
      await sameChange(one, ["alarm", "disarm", "-w", format], { undo: raise });
    }
    await ours(one, ["alarm", "disarm"]);
    await same(one, ["alarm", "disarm"]);
    await same(one, ["alarm", "list"]);
  });

  test("ctl member add, update, promote, remove: every format (CT-18 CT-19)", async () => {
    const add = ["member", "add", "x", "--peer-urls", FRESH, "--learner"];
    const members = async (): Promise<string> => (await ours(one, ["member", "list"])).stdout;
    const added = async (): Promise<string> =>
      /^ ?([0-9a-f]+), unstarted/m.exec(await members())?.[1] ?? "";
    const removeAdded = async (): Promise<void> => {
      await ours(one, ["member", "remove", await added()]);
    };
    for (const format of ["simple", "json", "table"]) {
      await sameChange(one, [...add, "-w", format], { undo: removeAdded });
    }
    const addOne = async (): Promise<void> => {
      await ours(one, (await withFreshUrl(add)).words);
    };
    await addOne();
    const id = await added();
    await same(one, ["member", "list"]);
    await same(one, ["member", "list", "-w", "table"]);
    await sameRefusal(one, ["member", "promote", id]);
    await sameRefusal(one, ["member", "promote", "1234"]);
    for (const format of ["simple", "json", "protobuf"]) {
      const update = ["member", "update", id, "--peer-urls", FRESH, "-w", format];
      await sameChange(one, update, { undo: async () => undefined });
    }
    await removeAdded();
    for (const format of ["simple", "json"]) {
      // Each program removes a different member.
      const results = [];
      for (const program of [theirs, ours]) {
        await addOne();
        results.push(
          withoutIds(await program(one, ["member", "remove", await added(), "-w", format])),
        );
      }
      assert.deepEqual(results[1], results[0]);
    }
    await sameRefusal(one, ["member", "remove", id]);
    const taken = cluster.member(1).peerUrl;
    await sameRefusal(one, ["member", "add", "z", "--peer-urls", taken]);
    await sameRefusal(one, ["member", "add", "z", "--peer-urls", "bad"]);
  });

  test("ctl move-leader: transfers and errors match etcdctl (CT-21)", async () => {
    const follower = (await cluster.followers())[0] as ClusterMember;
    const id = (await follower.id()).toString(16);
    const leaderId = (await leader.id()).toString(16);
    const back = async (): Promise<void> => cluster.moveLeader(leader);
    await sameChange(all, ["move-leader", id], { undo: back });
    await sameChange(all, ["move-leader", id, "-w", "json"], { undo: back });
    await sameRefusal(follower.address, ["move-leader", id]);
    await sameRefusal(all, ["move-leader", "123"]);
    await same(all, ["move-leader", leaderId]);
    assert.equal((await cluster.leader()).name, leader.name);
  });

  test("ctl defrag, snapshot save: the same output, and a file that etcdutl accepts (CT-12 CT-20)", async () => {
    await same(all, ["defrag"]);
    await same(one, ["defrag", "--cluster"]);
    const directory = temporaryDirectory("ctl-snapshot");
    const path = join(directory, "ours.db");
    const printed = await ours(one, ["snapshot", "save", path]);
    const version = COMPARED_SERIES >= "3.6" ? `Server version ${COMPARED_SERIES}.0\n` : "";
    assert.deepEqual(printed, {
      code: 0,
      stdout: `Snapshot saved at ${path}\n${version}`,
      stderr: "",
    });
    assert.equal(statSync(path).mode & 0o777, 0o600);
    await theirs(one, ["snapshot", "save", join(directory, "theirs.db")]);
    const status = async (name: string): Promise<Printed> =>
      mask(await run(etcdutl, ["snapshot", "status", join(directory, name), "-w", "json"]));
    assert.deepEqual(await status("ours.db"), await status("theirs.db"));
    assert.throws(() => readFileSync(`${path}.part`), { code: "ENOENT" });
    await same(one, ["snapshot", "save", "/nowhere/x.db"]);
    await same(all, ["snapshot", "save", path]);
  });

  test("ctl snapshot save: a failed write names the file, and leaves none (CT-20)", async () => {
    const directory = temporaryDirectory("ctl-snapshot");
    const path = join(directory, "large.db");
    const main = join(import.meta.dirname, "../../../src/main.ts");
    const save = [process.execPath, main, "ctl", "--endpoints", one, "snapshot", "save", path];
    const { code, stderr } = await run("sh", ["-c", 'ulimit -f 1 && exec "$@"', "sh", ...save]);
    assert.equal(stderr, `Error: could not write snapshot: write ${path}.part: file too large\n`);
    assert.equal(code, 5);
    assert.deepEqual(readdirSync(directory), []);
  });

  test("ctl cluster commands: an unreachable endpoint → the same errors (CT-12 CT-14 CT-15 CT-16 CT-17)", async () => {
    const dead = `127.0.0.1:${await freePort()}`;
    const short = ["--command-timeout", "300ms"];
    for (const command of [
      ["endpoint", "status"],
      ["endpoint", "status", "-w", "json"],
      ["endpoint", "status", "-w", "table"],
      ["endpoint", "health"],
      ["endpoint", "health", "-w", "json"],
      ["endpoint", "hashkv"],
      ["defrag"],
      ["member", "list"],
      ["endpoint", "status", "--cluster"],
    ]) {
      const took = ({ stdout, ...rest }: Printed): Printed => ({
        ...rest,
        stdout: stdout.replace(/"took":"[^"]*"/, '"took":"TIME"'),
      });
      await same(dead, [...short, ...command], { view: took });
    }
    await same(`${one},${dead}`, [...short, "endpoint", "status"]);
  });

  test("ctl cluster commands: invalid arguments → the same errors (CT-12 to CT-21 CT-29)", async () => {
    const wrong = [
      "member remove",
      "member remove xyz",
      "member remove 10000000000000000",
      "member add",
      "member add a b",
      "member add a http://b:1",
      "member add a",
      "member update",
      "member update zz",
      "member update 12",
      "member promote",
      "member promote zz",
      "move-leader",
      "move-leader zz",
      "alarm list x",
      "alarm disarm x",
    ];
    await Promise.all(wrong.map((line) => same(one, line.split(" "))));
  });

  test("ctl make-mirror, check: invalid arguments → the same errors (CT-28 CT-25 CT-26)", async () => {
    await same(one, ["make-mirror"]);
    await same(one, ["check", "perf", "--load", "huge"]);
    await same(one, ["check", "datascale", "--load", "huge"]);
  });
});

describe("ctl v2 commands: the same output as etcdctl", {
  skip: etcdBinaries("3.4").skip,
  timeout: 120_000,
}, () => {
  let cluster: ProcessCluster;
  let one: string;
  const v2 = { api: "2" };

  before(async () => {
    cluster = await ProcessCluster.start("etcd", {
      members: 3,
      series: "3.4",
      flags: ["--enable-v2"],
    });
    await cluster.leader();
    one = cluster.member(0).clientUrl;
  });
  after(async () => {
    await cluster?.dispose();
  });

  test("cluster-health, member list: plain and with --debug", async () => {
    await same(one, ["cluster-health"], v2);
    await same(one, ["--debug", "cluster-health"], v2);
    await same(one, ["member", "list"], v2);
    await same(one, ["--no-sync", "--debug", "member", "list"], v2);
  });

  test("member add, update, remove: the same output, including errors", async () => {
    let added = "";
    const remove = async (text: string): Promise<void> => {
      added = idIn(text);
      assert.notEqual(added, "", text);
      const answer = await theirs(one, ["member", "remove", added], "2");
      assert.equal(answer.code, 0, answer.stderr);
    };
    await sameChange(one, ["member", "add", "x", FRESH], { ...v2, undo: remove });
    const { words: add, url } = await withFreshUrl(["member", "add", "x", FRESH]);
    for (const words of [
      ["add", "y", cluster.member(1).peerUrl],
      ["add", "y"],
      ["add", "y", "bad"],
      ["remove"],
      ["remove", added],
      ["remove", "123"],
      ["update"],
      ["update", "123", url],
    ]) {
      await sameRefusal(one, ["member", ...words], "2");
    }
    const { stdout } = await ours(one, add, "2");
    added = idIn(stdout);
    await same(one, ["member", "list"], v2);
    await same(one, ["cluster-health"], v2);
    const update = ["member", "update", added, FRESH];
    await sameChange(one, update, { ...v2, undo: async () => undefined });
    await same(one, ["member", "list"], v2);
    assert.deepEqual(await ours(one, ["member", "remove", added], "2"), {
      code: 0,
      stdout: `Removed member ${added} from cluster\n`,
      stderr: "",
    });
  });

  test("cluster-health: one, two or all members are down → degraded, unavailable, or cannot list members", async () => {
    await cluster.member(2).kill();
    await same(one, ["cluster-health"], v2);
    await cluster.member(1).kill();
    const { client } = cluster.member(0);
    await poll(
      "no leader",
      async () => (await client.must(METHODS.status, {})).leader === 0n,
      20_000,
    );
    await same(one, ["cluster-health"], v2);
    await cluster.member(0).kill();
    await same(one, ["cluster-health"], v2);
    await same(one, ["member", "list"], v2);
  });
});
