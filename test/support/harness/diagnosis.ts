/** What an operator sees of a cluster of processes: status pages, keys, and `holdfast health`. */
import assert from "node:assert/strict";
import { type Finding, findingText, type StateName } from "#runbook";
import { METHODS } from "./client.ts";
import type { ProcessCluster, ClusterMember } from "./cluster.ts";
import { type CommandResult, holdfastCommand, poll, run } from "./process.ts";

const WAIT_MS = 60_000;

/** These describe the machine that runs the test, not the cluster. */
export const OF_THE_MACHINE = ["slow-disk", "late-heartbeats", "clock-skew", "timeouts-too-short"];

/** Fetches an HTTP page from the member. The status is 0 if the member does not respond. */
export async function page(
  { clientUrl }: ClusterMember,
  path: string,
): Promise<{ status: number; text: string }> {
  try {
    const response = await fetch(`${clientUrl}${path}`, { signal: AbortSignal.timeout(10_000) });
    return { status: response.status, text: await response.text() };
  } catch {
    return { status: 0, text: "" };
  }
}

/** Waits until the member reports `state`, and returns the text of that finding. */
export async function advice(member: ClusterMember, state: StateName): Promise<string> {
  let found: Finding | undefined;
  const isReported = async (): Promise<boolean> => {
    const { status, text } = await page(member, "/health/details");
    const findings = status === 200 ? (JSON.parse(text) as { findings: Finding[] }).findings : [];
    found = findings.find((finding) => finding.state === state);
    return found !== undefined;
  };
  await poll(`${member.name} reports ${state}`, isReported, WAIT_MS).catch((error: Error) => {
    throw new Error(`${error.message}\n${member.server.tail()}`);
  });
  return findingText(found as Finding);
}

/** Waits for `state`, and checks that the log and /readyz agree with /health/details. */
export async function reported(member: ClusterMember, state: StateName): Promise<string> {
  const text = await advice(member, state);
  await member.server.says(JSON.stringify(text));
  assert.ok((await page(member, "/readyz")).text.includes(text), `${state} in /readyz`);
  return text;
}

export function health(
  members: readonly ClusterMember[],
  ...words: string[]
): Promise<CommandResult> {
  const { program, args } = holdfastCommand();
  const endpoints = `--endpoints=${members.map(({ address }) => address).join(",")}`;
  return run(program, [...args, "health", endpoints, "--timeout=3s", ...words], {
    deadlineMs: WAIT_MS,
  });
}

export async function put(member: ClusterMember, key: string): Promise<void> {
  await member.client.must(METHODS.put, { key: Buffer.from(key), value: Buffer.from(key) });
}

/** Restores a snapshot into the empty data directory of a cluster's only member, and starts it. */
export async function restore(member: ClusterMember, file: string): Promise<void> {
  const { name, peerUrl, dataDirectory } = member;
  const { program, args } = holdfastCommand();
  const { code, stderr } = await run(program, [
    ...[...args, "utl", "snapshot", "restore", file, `--data-dir=${dataDirectory}`],
    ...[`--name=${name}`, `--initial-cluster=${name}=${peerUrl}`],
    `--initial-advertise-peer-urls=${peerUrl}`,
  ]);
  assert.equal(code, 0, stderr);
  await member.launch().says("ready to serve client requests");
}

/** All keys, by a linearizable read; none when the member does not serve it. */
export async function keysOf({ client }: ClusterMember): Promise<string[]> {
  const all = { key: Buffer.of(0), rangeEnd: Buffer.of(0) };
  const answer = await client.call(METHODS.range, all, { deadlineMs: 5_000 });
  return answer.ok ? answer.value.kvs.map(({ key }) => Buffer.from(key).toString()) : [];
}

/** Waits until every member is ready, and lists `count` started voters and no alarm. */
export async function untilVoters(cluster: ProcessCluster, count: number): Promise<void> {
  for (const member of cluster.members) {
    const isWhole = async (): Promise<boolean> => {
      if ((await page(member, "/readyz")).status !== 200) return false;
      const list = await member.client.call(METHODS.memberList, { linearizable: true });
      const rows = list.ok ? list.value.members : [];
      const voters = rows.filter(({ isLearner, name }) => !isLearner && name !== "");
      return voters.length === count && (await member.status())?.errors?.length === 0;
    };
    await poll(`${member.name} is whole`, isWhole, WAIT_MS).catch((error: Error) => {
      throw new Error(`${error.message}\n${member.server.tail()}`);
    });
  }
}

/** Waits until the member has an incarnation, and returns its ID. */
export async function untilIncarnation(member: ClusterMember): Promise<string> {
  let id: string | undefined;
  const isKnown = async () => {
    id = /"incarnation":"(\w+)"/.exec((await page(member, "/health/details")).text)?.[1];
    return id !== undefined;
  };
  await poll(`${member.name} has an incarnation`, isKnown, WAIT_MS);
  return id as string;
}
