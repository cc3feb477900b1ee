/** A real kube-apiserver on loopback, without controllers, for the long suite. */
import { spawn, spawnSync } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { type ClientHttp2Session, connect } from "node:http2";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { SKIP_UNLESS_LONG } from "./long-suite.ts";
import { Pki } from "./pki.ts";
import { freePort } from "./ports.ts";
import { atExit, poll, temporaryDirectory } from "./process.ts";

export interface KubeAnswer {
  /** 0 if there was no response. */
  readonly status: number;
  readonly body: string;
  readonly warning?: unknown;
}

/**
 * Calls the API as an administrator. The method defaults to GET, and with a body to POST. `onLine`
 * gets the lines of a successful response as they arrive.
 */
export type KubeCall = (
  path: string,
  body?: unknown,
  method?: string,
  onLine?: (line: string) => void,
) => Promise<KubeAnswer>;

export function whyNoApiserver(): string | false {
  if (SKIP_UNLESS_LONG) return SKIP_UNLESS_LONG;
  const isInstalled = spawnSync("kube-apiserver", ["--version"]).status === 0;
  return !isInstalled && "needs kube-apiserver (conda-forge's kubernetes-server)";
}

/** Resolves when it is ready. It is killed when the test ends. */
export async function startApiserver(
  t: { after(cleanUp: () => void): void },
  storeUrl: string,
  storeFlags: readonly string[] = [],
): Promise<KubeCall> {
  const directory = temporaryDirectory("apiserver");
  const pki = new Pki();
  const { certFile, keyFile } = pki.issue("apiserver");
  const [accountKey, tokens] = [join(directory, "account.key"), join(directory, "tokens")];
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  writeFileSync(accountKey, privateKey.export({ type: "pkcs1", format: "pem" }));
  writeFileSync(tokens, "secret,admin,1,system:masters\n");
  const port = await freePort();
  const flags = [
    `--etcd-servers=${storeUrl}`,
    ...storeFlags,
    "--bind-address=127.0.0.1",
    `--secure-port=${port}`,
    "--advertise-address=127.0.0.1",
    "--endpoint-reconciler-type=none",
    `--tls-cert-file=${certFile}`,
    `--tls-private-key-file=${keyFile}`,
    `--token-auth-file=${tokens}`,
    `--service-account-key-file=${accountKey}`,
    `--service-account-signing-key-file=${accountKey}`,
    "--service-account-issuer=https://localhost",
    "--service-cluster-ip-range=10.96.0.0/24",
  ];
  const server = spawn("kube-apiserver", flags, { stdio: "ignore" });
  t.after(() => void server.kill("SIGKILL"));
  atExit(() => void server.kill("SIGKILL"));
  // One connection, as Kubernetes' clients have: a handshake for each waiting call would swamp it.
  let session: ClientHttp2Session | undefined;
  t.after(() => session?.destroy());
  const call: KubeCall = (path, body, method = body === undefined ? "GET" : "POST", onLine) =>
    new Promise((resolve) => {
      const fail = (error: Error): void => resolve({ status: 0, body: error.message });
      if (session === undefined || session.closed || session.destroyed) {
        session = connect(`https://127.0.0.1:${port}`, { ca: readFileSync(pki.caFile) });
        session.on("error", fail);
      }
      const headers = { authorization: "Bearer secret", "content-type": "application/json" };
      const head = { ...headers, ":method": method, ":path": path };
      const stream = session.request(head, { endStream: body === undefined });
      stream.on("error", fail).on("response", ({ ":status": status = 0, warning }) => {
        if (onLine && status === 200) createInterface(stream).on("line", onLine).on("error", fail);
        text(stream).then((answer) => resolve({ status, body: answer, warning }), fail);
      });
      if (body !== undefined) stream.end(JSON.stringify(body));
    });
  const isReady = async () => (await call("/readyz")).status === 200;
  await poll("kube-apiserver is ready", isReady, 180_000);
  return call;
}
