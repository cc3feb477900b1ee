/**
 * The member of the fixtures that uses every feature with stored data: users, v2 keys, quotas,
 * compressed values, the cluster secret, and compressed and encrypted backups.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { join } from "node:path";
import { ctl } from "../../support/harness/ctl.ts";
import { fetchJson } from "../../support/harness/http-api.ts";
import { freePort } from "../../support/harness/ports.ts";
import { cleanEnv, holdfastCommand, Server } from "../../support/harness/process.ts";
import { identityFlags } from "./cluster.ts";

export const FEATURED_NAME = "featured";

export interface FeaturedMember {
  readonly server: Server;
  /** Runs `ctl` with the client certificate in the directory, and returns its output. */
  ask(...words: string[]): Promise<string>;
}

/** `directory` has cluster.secret, and root's certificate in root-tls/. */
export async function startFeatured(
  directory: string,
  options: { name?: string; checkout?: string; flags?: readonly string[] } = {},
): Promise<FeaturedMember> {
  const { name = FEATURED_NAME, checkout, flags = [] } = options;
  const { program, args } = holdfastCommand(checkout);
  const [port, tlsPort] = [await freePort(), await freePort()];
  const tlsUrl = `https://127.0.0.1:${tlsPort}`;
  const all = [
    ...identityFlags(name, [name]),
    `--listen-peer-urls=unix://${name}:2380`,
    `--listen-client-urls=${tlsUrl},http://127.0.0.1:${port}`,
    `--advertise-client-urls=${tlsUrl}`,
    "--cluster-secret-file=cluster.secret",
    "--enable-v2",
    "--value-compression",
    ...flags,
  ];
  const child = spawn(program, [...args, ...all], { cwd: directory, env: cleanEnv() });
  const data = { path: join(directory, name), isOurs: false };
  const server = new Server("holdfast", child, data, { client: port, peer: 0 });
  await server.says("ready to serve client requests", { deadlineMs: 90_000 });
  const file = (base: string) => join(directory, "root-tls", base);
  const connection = [
    `--endpoints=${tlsUrl}`,
    `--cacert=${file("ca.pem")}`,
    `--cert=${file("cert.pem")}`,
    `--key=${file("key.pem")}`,
    "--command-timeout=60s",
  ];
  const ask = async (...words: string[]) => {
    const { code, stdout, stderr } = await ctl([...connection, ...words]);
    assert.equal(code, 0, stderr);
    return stdout;
  };
  return { server, ask };
}

/** What the member serves of each feature, as JSON. */
export async function readFeatures({ server, ask }: FeaturedMember) {
  const headers = { authorization: `Basic ${btoa("root:pw")}` };
  const [{ HashKV }] = JSON.parse(await ask("endpoint", "hashkv", "-w=json"));
  const app = [`--endpoints=${server.url}`, "--user=app:pw", "--command-timeout=60s"];
  const pods = await ask("get", "/registry/", "--prefix");
  return {
    hash: HashKV.hash,
    pods: createHash("sha256").update(pods).digest("hex"),
    role: await ask("role", "get", "app"),
    // Before the user's requests, whose rate it would show.
    quotas: await ask("quota", "list"),
    allowed: (await ctl([...app, "get", "/app/key"])).stdout,
    isRefused: (await ctl([...app, "get", "/other"])).stderr.includes("permission denied"),
    v2: (await fetchJson(`${server.url}/v2/keys/old`, { headers })).body.node,
  };
}
