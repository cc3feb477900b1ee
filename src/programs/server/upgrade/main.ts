/**
 * `node main.ts PID`, as root: waits until the server with that process ID may be stopped for an
 * upgrade, and exits with 0, or with 1 if it may not or has ended. The Debian package runs it.
 */
import { existsSync, readFileSync, readlinkSync, writeSync } from "node:fs";
import { errorText } from "#base";
import { holdingTimers, systemClock as clock } from "#host";
import { SILENT_LOGGER, sleep } from "#io";
import { withAgentDefaults } from "../agent/agent-flags.ts";
import type { ServerConfig } from "../config/config.ts";
import { readSettings } from "../config/read-settings.ts";
import { resolveConfig } from "../config/server-config.ts";
import { openPeerClient } from "../listeners/peer-ports.ts";
import { loadTls, openClusterSecret } from "../listeners/tls-files.ts";
import { lookAtMembers } from "./look.ts";
import { type Turn, Turns } from "./turn.ts";

const POLL_MS = 500;

const say = (text: string): unknown => writeSync(2, `holdfast: ${text}\n`);

/** Takes on the user, directory and variables of the server, and reads its options. */
async function configOf(pid: string): Promise<ServerConfig> {
  const read = (name: string): string => readFileSync(`/proc/${pid}/${name}`, "utf8");
  const [words, variables] = [read("cmdline"), read("environ")].map((text) =>
    text.split("\0").slice(0, -1),
  ) as [string[], string[]];
  const status = read("status");
  const idsOf = (field: string): number[] =>
    (new RegExp(`^${field}:(.*)`, "m").exec(status)?.[1]?.match(/\d+/g) ?? []).map(Number);
  process.chdir(readlinkSync(`/proc/${pid}/cwd`));
  process.setgroups?.(idsOf("Groups"));
  process.setgid?.(idsOf("Gid")[1] as number);
  process.setuid?.(idsOf("Uid")[1] as number);
  process.env = Object.fromEntries(variables.map((variable) => variable.split(/=(.*)/s, 2)));
  const program = words.findIndex((word) => word.endsWith("/main.js"));
  // A server that was started as etcd has merged its command line into one word.
  const parts = program >= 0 ? words.slice(program + 1) : (words[0] ?? "").split(" ").slice(1);
  const isAgent = parts[0] === "agent";
  const { settings } = await readSettings(parts.slice(isAgent ? 1 : 0), isAgent);
  return resolveConfig(isAgent ? await withAgentDefaults(settings) : settings).config;
}

/** Undefined if the process has ended. */
async function awaitTurn(pid: string): Promise<Turn | undefined> {
  const config = await configOf(pid);
  // With unusable files the member could not start again, so an error here refuses the upgrade.
  const secret = await openClusterSecret(config, SILENT_LOGGER);
  await loadTls(config, "client", SILENT_LOGGER, secret);
  const { pair, next } = await loadTls(config, "peer", SILENT_LOGGER, secret);
  const transition = next && { secret: next.listening, onDialled: (): void => undefined };
  const link = { http: openPeerClient(config, pair, transition), clock };
  const turns = new Turns(config.flags["dead-after"]);
  const startMs = clock.monotonicMs();
  for (let said = ""; existsSync(`/proc/${pid}`); await sleep(holdingTimers, POLL_MS)) {
    const sight = await lookAtMembers(link, config.advertisePeerUrls[0] ?? "");
    const turn = turns.next(sight, clock.monotonicMs() - startMs);
    if (turn.verdict !== "wait") return turn;
    if (turn.why !== said) say(`waiting to stop the service: ${turn.why}`);
    said = turn.why;
  }
  return undefined;
}

void awaitTurn(process.argv[2] ?? "")
  .catch((error: unknown): Turn => ({ verdict: "refuse", why: errorText(error) }))
  .then((turn) => {
    if (turn === undefined) process.exit(1);
    const { verdict, why } = turn;
    say(
      verdict === "go"
        ? `stopping the service for the upgrade: ${why}`
        : `not upgrading this host, whose service keeps running: ${why}\n` +
            'Fix that (see "holdfast health"), and install the package again. To upgrade this ' +
            'host regardless, first run "systemctl stop holdfast".',
    );
    process.exit(verdict === "go" ? 0 : 1);
  });
