/**
 * The voter and the replica of the fixtures. Only the voter's secret file revokes the client
 * `revoked`, so the replica knows of that from its data directory alone.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { ctl } from "../../support/harness/ctl.ts";
import { freePort } from "../../support/harness/ports.ts";
import { cleanEnv, holdfastCommand, poll, Server } from "../../support/harness/process.ts";
import { identityFlags } from "./cluster.ts";

export const PAIR = ["voter", "replica"] as const;
export const PAIR_CLIENTS = ["admitted", "revoked"] as const;

export interface PairMember extends AsyncDisposable {
  readonly server: Server;
  /** Runs `ctl` with that client's certificate. */
  ctlAs(client: (typeof PAIR_CLIENTS)[number], line: string): ReturnType<typeof ctl>;
  /** Returns the output of a command that must succeed. */
  ask(line: string): Promise<string>;
}

/** Resolves when the member serves serializable reads, which need no leader. */
export async function startOfPair(
  directory: string,
  name: (typeof PAIR)[number],
  checkout?: string,
): Promise<PairMember> {
  const { program, args } = holdfastCommand(checkout);
  const port = await freePort();
  const url = `https://127.0.0.1:${port}`;
  const flags = [
    ...identityFlags(name, name === "voter" ? [name] : PAIR),
    ...(name === "voter" ? [] : ["--replica", "--initial-cluster-state=existing"]),
    `--listen-peer-urls=unix://${name}:2380`,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    `--cluster-secret-file=${name}.secret`,
  ];
  const child = spawn(program, [...args, ...flags], { cwd: directory, env: cleanEnv() });
  const data = { path: join(directory, name), isOurs: false };
  const server = new Server("holdfast", child, data, { client: port, peer: 0 });
  const ctlAs: PairMember["ctlAs"] = (client, line) =>
    ctl([
      `--endpoints=${url}`,
      `--cacert=${join(directory, client, "ca.pem")}`,
      `--cert=${join(directory, client, "cert.pem")}`,
      `--key=${join(directory, client, "key.pem")}`,
      ...line.split(" "),
    ]);
  const ask = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await ctlAs(
      "admitted",
      `--dial-timeout=60s --command-timeout=60s ${line}`,
    );
    assert.equal(code, 0, stderr);
    return stdout;
  };
  const isServing = async (): Promise<boolean> => {
    assert.ok(!server.hasExited, server.tail());
    return (await ctlAs("admitted", "get key --consistency=s")).code === 0;
  };
  await poll(`the ${name} serves`, isServing, 90_000);
  return { server, ctlAs, ask, [Symbol.asyncDispose]: () => server.dispose() };
}
