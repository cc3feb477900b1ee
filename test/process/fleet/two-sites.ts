/** A real fleet with its voters in the zone east, and as many replicas in the zone west. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { commandsUnder } from "../../support/harness/pages.ts";
import { poll, temporaryDirectory } from "../../support/harness/process.ts";
import { Shell } from "../../support/harness/shell.ts";
import { Fleet, type Host, withRole } from "./harness.ts";

const PAGE = "docs/operating/sites.md";
const WAIT_TIMEOUT_MS = 180_000;

export async function startTwoSites(t: TestContext, size: number) {
  const flags = [`--size=${size}`, `--bootstrap-expect=${size}`, "--election-timeout=2000"];
  const fleet = await Fleet.create(t, 2 * size, [...flags, "--voter-zones=east"]);
  const [east, west] = [fleet.members.slice(0, size), fleet.members.slice(size)];
  const start = (host: Host): Host =>
    host.launch({ flags: [`--zone=${east.includes(host) ? "east" : "west"}`] });
  const ETCDCTL_ENDPOINTS = fleet.members.map(({ clientUrl: url }) => url).join();
  const run = (command: string, env = {}) =>
    new Shell(temporaryDirectory("shell"), { ETCDCTL_ENDPOINTS, ...env }).run(
      command,
      WAIT_TIMEOUT_MS,
    );
  /** Waits until these hosts vote, and all others serve as replicas. */
  const settledAt = (voters: readonly Host[]) =>
    fleet.until("voters and replicas", (status) => {
      const healthy = { ...status, hosts: status.hosts.filter((one) => one.health === "healthy") };
      return (
        status.plan.state === "converged" &&
        withRole(healthy, "leader", "voter").join() === voters.map(({ name }) => name).join() &&
        withRole(healthy, "replica").length === size
      );
    });
  fleet.members.forEach(start);
  await settledAt(east);
  return {
    ...{ fleet, east, west, start, run, settledAt },
    /** Types the manual's command until it is accepted. Resolves with its output. */
    async switchOver(): Promise<string> {
      let output = "";
      const isDone = async (): Promise<boolean> => {
        const { code, stdout, stderr } = await run(commandsUnder(PAGE, "Switch over"));
        output = stdout;
        // On a busy machine, a replica may lag for a moment.
        assert.ok(code === 0 || /is down, cut off or catching up/.test(stderr), stderr);
        return code === 0;
      };
      await poll("the switchover", isDone, WAIT_TIMEOUT_MS);
      return output;
    },
    /** Types the manual's command on each of `hosts`, until it recovers one of them. */
    async recover(hosts: readonly Host[]): Promise<string> {
      const command = commandsUnder(PAGE, "Recover from the loss of the voters' site");
      let output = "";
      let turn = 0;
      const isDone = async (): Promise<boolean> => {
        const env = { ETCD_DATA_DIR: hosts[turn++ % hosts.length]?.directory };
        const { code, stdout, stderr } = await run(`echo yes | ${command}`, env);
        output = stdout;
        assert.ok(
          code === 0 || /has a leader|majority of the voters|newer data/.test(stderr),
          stderr,
        );
        return code === 0;
      };
      await poll("the recovery", isDone, WAIT_TIMEOUT_MS);
      return output;
    },
  };
}
