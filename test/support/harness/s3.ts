/**
 * A real S3 server (MinIO, which verifies signatures) on loopback, and a proxy in front of it that
 * injects errors, delays and cuts. Starting the server is the expensive step: share one per file.
 */
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import type { ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import aws4 from "aws4";
import { freePort } from "./ports.ts";
import { atExit, poll, temporaryDirectory } from "./process.ts";
import { skipWithout } from "./programs.ts";

export const ACCESS_KEY = "test-access-key";
export const SECRET_KEY = "test-secret-key-0123456789";

/** The `skip` option of a test that needs the server. */
export const skipWithoutS3 = skipWithout("minio");

/** The variables that point a client at `url`, and away from the user's files and from EC2. */
export function s3Env(url: string): Record<string, string> {
  return {
    AWS_ENDPOINT_URL: url,
    AWS_REGION: "us-east-1",
    AWS_ACCESS_KEY_ID: ACCESS_KEY,
    AWS_SECRET_ACCESS_KEY: SECRET_KEY,
    AWS_CONFIG_FILE: "/dev/null",
    AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
    AWS_EC2_METADATA_SERVICE_ENDPOINT: "http://127.0.0.1:1",
  };
}

export interface S3Server {
  readonly url: string;
  readonly env: Readonly<Record<string, string>>;
  /** Creates a bucket and returns its name. In a locked one, every version is kept for a day. */
  createBucket(options?: { readonly isLocked?: boolean }): Promise<string>;
  /** The first 1 000 keys of a bucket. */
  keys(bucket: string): Promise<string[]>;
  /** A signed request that must succeed, such as `call("PUT", "/bucket/key", bytes)`. */
  call(method: string, path: string, body?: Buffer | string): Promise<Buffer>;
  /** `AWS_*` variables with temporary credentials that may do only what the IAM policy allows. */
  credentialsFor(policy: object): Promise<Record<string, string>>;
  stop(): Promise<void>;
}

const LOCK_CONFIGURATION =
  "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>" +
  "<DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention>" +
  "</Rule></ObjectLockConfiguration>";

export async function startS3(): Promise<S3Server> {
  const directory = temporaryDirectory("s3");
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const flags = ["--quiet", "--address", `127.0.0.1:${port}`, "--certs-dir", `${directory}/certs`];
  const child = spawn("minio", ["server", ...flags, `${directory}/data`], {
    stdio: ["ignore", "pipe", "pipe"],
    env: {
      PATH: process.env.PATH,
      HOME: directory,
      MINIO_ROOT_USER: ACCESS_KEY,
      MINIO_ROOT_PASSWORD: SECRET_KEY,
      // No update check, no diagnostics sent to the vendor, and no second listener.
      MINIO_UPDATE: "off",
      MINIO_CALLHOME_ENABLE: "off",
      MINIO_BROWSER: "off",
      // Allows a data directory on the root file system, and preallocates less memory.
      MINIO_CI_CD: "on",
    },
  });
  atExit(() => child.kill("SIGKILL"));
  const exited = once(child, "close");
  let log = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (log += text));

  const send = async (signed: aws4.Request): Promise<Buffer> => {
    const credentials = { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY };
    const base = { host: `127.0.0.1:${port}`, service: "s3", region: "us-east-1" };
    const { method, path, headers } = aws4.sign({ ...base, ...signed }, credentials);
    const call = request(url, { method, path, headers, agent: false }).end(signed.body);
    const [response] = (await once(call, "response")) as [IncomingMessage];
    const body = await buffer(response);
    if ((response.statusCode ?? 0) < 300) return body;
    throw new Error(`${method} ${path}: ${response.statusCode} ${body.toString()}`);
  };
  const call: S3Server["call"] = (method, path, body = "") => {
    const headers = { "Content-MD5": createHash("md5").update(body).digest("base64") };
    return send({ method, path, body, headers });
  };
  // The server responds with errors until it has initialized.
  await poll("minio starts", () => {
    if (child.exitCode !== null) throw new Error(`minio exited: ${log}`);
    return call("GET", "/").then(Boolean, () => sleep(50, false));
  });

  let buckets = 0;
  return {
    url,
    env: s3Env(url),
    call,
    async createBucket({ isLocked = false } = {}) {
      buckets += 1;
      const name = `bucket-${buckets}`;
      const headers = isLocked ? { "x-amz-bucket-object-lock-enabled": "true" } : {};
      await send({ method: "PUT", path: `/${name}`, headers });
      if (isLocked) await call("PUT", `/${name}?object-lock=`, LOCK_CONFIGURATION);
      return name;
    },
    async keys(bucket) {
      const listing = await call("GET", `/${bucket}?list-type=2&encoding-type=url`);
      return texts(listing, "Key").map((key) => decodeURIComponent(key.replaceAll("+", " ")));
    },
    async credentialsFor(policy) {
      const form = { Action: "AssumeRole", Version: "2011-06-15", Policy: JSON.stringify(policy) };
      const body = new URLSearchParams(form).toString();
      const result = await send({ method: "POST", path: "/", service: "sts", body });
      return {
        AWS_ACCESS_KEY_ID: texts(result, "AccessKeyId").join(""),
        AWS_SECRET_ACCESS_KEY: texts(result, "SecretAccessKey").join(""),
        AWS_SESSION_TOKEN: texts(result, "SessionToken").join(""),
      };
    },
    async stop() {
      child.kill("SIGKILL");
      await exited;
    },
  };
}

function texts(xml: Buffer, element: string): string[] {
  const matches = xml.toString().matchAll(new RegExp(`<${element}>([^<]*)<`, "g"));
  return [...matches].map((match) => match[1] ?? "");
}

export interface ProxiedRequest {
  readonly method: string;
  /** Path and query, as sent. */
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
}

export type Fault =
  /** Responds with an S3 error, without forwarding. */
  | { readonly kind: "error"; readonly status: number; readonly code: string }
  /** Responds with exactly this, without forwarding. */
  | {
      readonly kind: "respond";
      readonly status: number;
      readonly body?: string;
      readonly headers?: Readonly<Record<string, string>>;
    }
  /** Forwards after a delay. */
  | { readonly kind: "delay"; readonly ms: number }
  /** Closes the connection, or leaves it silent, without forwarding. */
  | { readonly kind: "reset" | "hang" }
  /** Forwards the request with one bit of its body flipped. */
  | { readonly kind: "corrupt" }
  /** Forwards, then closes the connection instead of responding. */
  | { readonly kind: "lose-response" }
  /** Forwards, then closes the connection or goes silent after part of the response's body. */
  | { readonly kind: "cut" | "stall"; readonly afterBytes: number };

export interface S3Proxy {
  readonly url: string;
  readonly env: Readonly<Record<string, string>>;
  /** Every request so far. */
  readonly requests: ProxiedRequest[];
  /** Applies `fault` to the next `times` requests whose "METHOD url" matches. First rule wins. */
  inject(pattern: RegExp, fault: Fault, times?: number): void;
  /** Removes all rules. */
  heal(): void;
  stop(): Promise<void>;
}

/** `host` is the address to listen on, for clients in the test's network namespaces. */
export async function startS3Proxy(target: string, host = "127.0.0.1"): Promise<S3Proxy> {
  let rules: { pattern: RegExp; fault: Fault; times: number }[] = [];
  const requests: ProxiedRequest[] = [];
  const server = createServer((incoming, outgoing) => {
    const { method = "", url = "", headers } = incoming;
    requests.push({ method, url, headers });
    const rule = rules.find(({ pattern, times }) => times > 0 && pattern.test(`${method} ${url}`));
    if (rule !== undefined) rule.times -= 1;
    // Whichever side failed, the client sees a broken connection.
    serve(target, incoming, outgoing, rule?.fault).catch(() => outgoing.destroy());
  });
  // "100 Continue" comes from the target, not from the proxy.
  server.on("checkContinue", (incoming, outgoing) => server.emit("request", incoming, outgoing));
  await once(server.listen(0, host), "listening");
  const url = `http://${host}:${(server.address() as AddressInfo).port}`;
  return {
    url,
    env: s3Env(url),
    requests,
    inject: (pattern, fault, times = 1) => void rules.push({ pattern, fault, times }),
    heal: () => void (rules = []),
    async stop() {
      server.close().closeAllConnections();
      await once(server, "close");
    },
  };
}

async function serve(
  target: string,
  incoming: IncomingMessage,
  outgoing: ServerResponse,
  fault: Fault | undefined,
): Promise<void> {
  if (fault?.kind === "hang") return;
  if (fault?.kind === "reset") return void outgoing.destroy();
  if (fault?.kind === "error" || fault?.kind === "respond") {
    if (incoming.headers.expect !== undefined) outgoing.writeContinue();
    await once(incoming.resume(), "end");
    if (fault.kind === "respond") outgoing.writeHead(fault.status, fault.headers).end(fault.body);
    else outgoing.writeHead(fault.status).end(`<Error><Code>${fault.code}</Code></Error>`);
    return;
  }
  if (fault?.kind === "delay") await sleep(fault.ms);

  // The Host header is signed, so it is forwarded unchanged.
  const { method, url: path, headers } = incoming;
  const call = request(target, { method, path, headers });
  call.on("error", () => outgoing.destroy()).on("continue", () => outgoing.writeContinue());
  outgoing.on("close", () => outgoing.writableFinished || call.destroy());
  if (fault?.kind === "corrupt") {
    incoming.once("data", (chunk: Buffer) => chunk.writeUInt8(chunk.readUInt8(0) ^ 1));
  }
  const [response] = (await once(incoming.pipe(call), "response")) as [IncomingMessage];
  response.on("error", () => outgoing.destroy());
  if (fault?.kind === "lose-response") {
    await buffer(response);
    return void outgoing.destroy();
  }
  outgoing.writeHead(response.statusCode ?? 502, response.headers);
  if (fault?.kind !== "cut" && fault?.kind !== "stall") return void response.pipe(outgoing);
  const head = (await buffer(response)).subarray(0, fault.afterBytes);
  outgoing.flushHeaders();
  outgoing.write(head, () => fault.kind === "cut" && outgoing.destroy());
}
