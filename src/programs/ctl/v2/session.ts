/** Shared by the v2 commands: connection settings, endpoint failover and `--debug` output. */
import {
  type CallOptions,
  type Client,
  type ClientError,
  connect,
  type MemberListResponse,
  type TlsOptions,
} from "#client";
import type { Context } from "../context.ts";
import { CliExit, type Flags, variableOf } from "#cli";
import { goDialText } from "#cli/http-get";
import { readTlsFiles, userOf } from "#cli/open-client";

const ENDPOINTS_DEFAULT = "http://127.0.0.1:2379,http://127.0.0.1:4001";
const SECRET_ENDPOINT_DEFAULT = "https://127.0.0.1:2379";
/** The exit code when the connection could not be made, or no endpoint responded. */
const EXIT_CLUSTER_UNAVAILABLE = 2;

export interface V2Session {
  readonly client: Client;
  /** The endpoints as URLs. */
  readonly endpoints: readonly string[];
  readonly tls: TlsOptions | undefined;
  readonly user: { readonly name: string; readonly password: string } | undefined;
  /** The timeout for a request to one member. */
  readonly timeoutMs: number;
  /** The value of --total-timeout, for key requests and membership changes. */
  readonly totalTimeoutMs: number;
  /** Writes a line to stderr if --debug is set. */
  readonly debug: (line: string) => void;
}

/** Opens a session from the v2 connection flags. The caller must close the session's client. */
export async function openV2(context: Context, flags: Flags): Promise<V2Session> {
  const { io } = context;
  const given = (flag: string): string =>
    flags.text(flag) || (io.env[variableOf("ETCDCTL", flag)] ?? "");
  const user = await userOf(context.io, given("username"));
  const files = readTlsFiles({
    secret: given("cluster-secret-file"),
    secretUser: user === undefined ? "root" : "",
    ca: given("ca-file") || given("cacert"),
    cert: given("cert-file") || given("cert"),
    key: given("key-file") || given("key"),
  });
  const insecureSkipVerify = flags.on("insecure-skip-tls-verify");
  const tls = files || insecureSkipVerify ? { ...files, insecureSkipVerify } : undefined;
  const listed = flags.isGiven("endpoints") ? flags.list("endpoints").join(",") : "";
  const text =
    listed ||
    given("endpoint") ||
    given("peers") ||
    (io.env["ETCDCTL_ENDPOINTS"] ?? "") ||
    (tls?.credentials === undefined ? ENDPOINTS_DEFAULT : SECRET_ENDPOINT_DEFAULT);
  await tls?.credentials?.();
  const options = { endpoints: text.split(",").map((one) => one.trim()), tls, likeEtcdctl: true };
  const client = connect(user === undefined ? options : { ...options, user });
  const isDebug = flags.on("debug");
  return {
    client,
    endpoints: client.endpoints,
    tls,
    user,
    timeoutMs: flags.durationMs("timeout"),
    totalTimeoutMs: flags.durationMs("total-timeout"),
    debug: (line) => {
      if (isDebug) context.err(`${line}\n`);
    },
  };
}

/** Every endpoint failed. `reasons` holds their errors, in order. */
export class AllFailed extends Error {
  readonly reasons: readonly string[];

  constructor(reasons: readonly string[]) {
    const details = reasons.map((reason, at) => `; error #${at}: ${reason}\n`).join("");
    super(`client: etcd cluster is unavailable or misconfigured${details}`);
    this.reasons = reasons;
  }
}

/** Lists the members from the first endpoint that responds, and returns that endpoint too. */
export async function listMembers(
  session: V2Session,
): Promise<{ readonly list: MemberListResponse; readonly endpoint: string }> {
  const reasons: string[] = [];
  for (const endpoint of session.endpoints) {
    session.debug(`cURL Command: curl -X GET ${endpoint}/v2/members`);
    try {
      const options: CallOptions = { endpoint, failFast: true, timeoutMs: session.timeoutMs };
      const list = await session.client.cluster.memberList({ ...options, linearizable: false });
      return { list, endpoint };
    } catch (error) {
      reasons.push(reasonOf(endpoint, error as ClientError));
    }
  }
  throw new AllFailed(reasons);
}

function reasonOf(endpoint: string, error: ClientError): string {
  const text = `${error.message} ${error.detail ?? ""}`;
  const [code = ""] = /\bE[A-Z_]{4,}\b/.exec(text) ?? [];
  const isRefused = /refused/.test(text);
  const address = endpoint.replace(/^[a-z]+:\/\//, "");
  return goDialText(address, isRefused ? "ECONNREFUSED" : code) ?? error.message;
}

/**
 * Prints each endpoint's error as etcdctl does, and returns the CliExit for the caller to throw.
 */
export function tellAllFailed(context: Context, error: unknown, exitCode?: number): CliExit {
  const failure = error as Error;
  context.err(`Error:  ${failure.message}\n`);
  if (failure instanceof AllFailed) {
    const detail = failure.reasons.map((reason, at) => `error #${at}: ${reason}\n`).join("");
    context.err(`${detail}\n`);
  }
  return new CliExit(exitCode ?? EXIT_CLUSTER_UNAVAILABLE);
}
