/** Opens the client that the connection flags describe. */
import { readFileSync } from "node:fs";
import { isTlsUrl, userPem } from "#base";
import { userText } from "#base/user-text";
import { type Client, type ClientOptions, connect, type TlsOptions } from "#client";
import { badArgs, CliError, Exit } from "../exit.ts";
import type { Flags } from "../flags.ts";
import type { CliIo } from "../io.ts";
import { warnOfCarriageReturn } from "../password.ts";
import { secretCredentials } from "./secret-credentials.ts";

/**
 * The minimum keepalive interval, as in grpc-go. Servers disconnect a client that pings more often
 * than every 5 s, so the flag's default of 2 s would end any stream that is idle for 8 s.
 */
const KEEPALIVE_MS_MIN = 10_000;
/**
 * How long grpc-go waits for a connection, or for the response to a ping, when given no timeout.
 */
const GRPC_GO_TIMEOUT_MS = 20_000;

/**
 * Creates a client from the flags, without sending a request. `overrides` take precedence over the
 * flags. Throws CliError.
 */
export async function openClient(
  flags: Flags,
  io: CliIo,
  overrides: Partial<ClientOptions> = {},
): Promise<Client> {
  const endpoints = await endpointsOf(flags, io);
  const tls = overrides.tls ?? tlsOf(flags, endpoints);
  // Load the credentials now, so that a bad secret file is not reported as a connection failure.
  await tls?.credentials?.();
  const user = await userOf(io, flags.text("user"), flags.text("password"));
  if (user !== undefined) warnOfCarriageReturn(user.password, io);
  const token = flags.text("auth-jwt-token");
  const orDefault = (count: number): number | undefined => (count > 0 ? count : undefined);
  return connect({
    endpoints,
    tls,
    user: token === "" ? user : undefined,
    token: token === "" ? undefined : token,
    timeoutMs: flags.durationMs("command-timeout"),
    connectTimeoutMs: dialTimeoutOf(flags),
    keepalive: keepaliveOf(flags),
    sendBytesMax: orDefault(flags.count("max-request-bytes")),
    receiveBytesMax: orDefault(flags.count("max-recv-bytes")),
    userAgent: "etcdctl",
    likeEtcdctl: true,
    // The client waits and retries when it exceeds the server's request rate quota. That wait
    // counts toward the timeout only if the user set --command-timeout.
    waitsForQuota: !flags.isGiven("command-timeout"),
    ...overrides,
  });
}

/** The value of --dial-timeout. As in etcdctl, zero selects gRPC's default. */
export function dialTimeoutOf(flags: Flags): number {
  return Math.max(flags.durationMs("dial-timeout"), 0) || GRPC_GO_TIMEOUT_MS;
}

export function keepaliveOf(flags: Flags): { timeMs: number; timeoutMs: number } {
  return {
    timeMs: Math.max(flags.durationMs("keepalive-time"), KEEPALIVE_MS_MIN),
    timeoutMs: Math.max(flags.durationMs("keepalive-timeout"), 0) || GRPC_GO_TIMEOUT_MS,
  };
}

/** The endpoints from `--endpoints` or `--discovery-srv`. Never empty. */
export async function endpointsOf(flags: Flags, io: CliIo): Promise<readonly string[]> {
  const domain = flags.text("discovery-srv");
  const given = flags.list("endpoints");
  if (domain === "") {
    if (given.length === 0) {
      throw new CliError("etcdclient: no available endpoints", Exit.BAD_CONNECTION);
    }
    return given;
  }
  const { discover } = await import("./discovery.ts");
  const found = await discover(domain, flags.text("discovery-srv-name"));
  if (flags.on("insecure-discovery")) return found;
  const isSafe = (endpoint: string): boolean => !endpoint.startsWith("http://");
  for (const endpoint of found.filter((one) => !isSafe(one))) {
    io.stderr(`ignoring discovered insecure endpoint "${endpoint}"\n`);
  }
  const safe = found.filter(isSafe);
  return safe.length > 0 ? safe : given;
}

/**
 * Returns the TLS options, or undefined if no flag asks for TLS. An https endpoint uses TLS
 * regardless.
 *
 * With a cluster secret, the client gets a certificate for root, since the secret's holder could
 * issue any certificate anyway. If `logsIn` is true, the certificate has no user name instead, so
 * that a request without the user's token has no rights.
 */
export function tlsOf(
  flags: Flags,
  endpoints: readonly string[],
  logsIn = flags.text("user") + flags.text("auth-jwt-token") !== "",
): TlsOptions | undefined {
  const [cert, key, ca] = ["cert", "key", "cacert"].map((name) => {
    const path = flags.text(name);
    if (path === "" && flags.isGiven(name)) {
      throw badArgs(`empty string is passed to --${name} option`);
    }
    return path;
  }) as [string, string, string];
  const domain = flags.on("insecure-discovery") ? "" : flags.text("discovery-srv");
  const insecureSkipVerify = flags.on("insecure-skip-tls-verify");
  const secret = flags.text("cluster-secret-file");
  const files = readTlsFiles({ ca, cert, key, secret, secretUser: logsIn ? "" : "root" });
  const isAsked = files !== undefined || domain !== "" || !flags.on("insecure-transport");
  if (!isAsked && !(insecureSkipVerify && endpoints.some(isTlsUrl))) return undefined;
  return { ...files, insecureSkipVerify, serverName: domain === "" ? undefined : domain };
}

/** The files of a client's TLS options. An empty path means none. */
export interface TlsPaths {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** The cluster secret, which supplies what the other three leave out. */
  readonly secret?: string;
  /** The user for whom the secret issues a certificate. */
  readonly secretUser?: string;
}

/** Reads a client's TLS options. Returns undefined if no path is given. Throws CliError. */
export function readTlsFiles(paths: TlsPaths): TlsOptions | undefined {
  const { ca, cert, key, secret = "", secretUser = "" } = paths;
  if ((cert === "") !== (key === "")) {
    throw badArgs(`KeyFile and CertFile must both be present[key: ${key}, cert: ${cert}]`);
  }
  if (`${ca}${cert}${secret}` === "") return undefined;
  const read = (path: string): Buffer | undefined => (path === "" ? undefined : readPem(path));
  const files = { ca: read(ca), cert: read(cert), key: read(key) };
  if (secret === "") return files;
  return { ...files, credentials: secretCredentials(secret, secretUser, files) };
}

export function readPem(path: string): Buffer {
  return userPem(readFile(path));
}

export function readTextFile(path: string): string {
  return userText(readFile(path), path);
}

function readFile(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const why = code === "ENOENT" ? "no such file or directory" : (error as Error).message;
    throw badArgs(`open ${path}: ${why}`);
  }
}

export async function userOf(io: CliIo, given: string, password = "") {
  if (given === "") return undefined;
  if (password !== "") return { name: given, password };
  const colon = given.indexOf(":");
  if (colon !== -1) return { name: given.slice(0, colon), password: given.slice(colon + 1) };
  return { name: given, password: await io.readPassword("Password: ") };
}
