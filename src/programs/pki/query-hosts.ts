/** Asks every host of a cluster, on its peer port, which cluster secrets it has loaded. */
import { isIP } from "node:net";
import { errorText } from "#base";
import { badArgs } from "#cli";
import { httpGet, HttpGetError, type HttpPage } from "#cli/http-get";
import {
  ownHosts,
  SECRET_PROTOCOL,
  SECRET_REPORT_PATH,
  type SecretFile,
  type SecretReport,
  secretsIn,
  toolCredentials,
} from "#host/pki";
import { array, boolean, count, number, object, parseAs, type Schema, string } from "#schema";

const PEER_PORT = 2380;
/**
 * The limit on peer URLs to query, in case hosts keep listing new URLs. Real fleets are far
 * smaller.
 */
const URLS_MAX = 1_000;

const CLIENT = object({
  secretId: string,
  name: string,
  serial: string,
  isIssued: boolean,
  expiresAtMs: number,
  address: string,
  connections: count,
  idleMs: number,
});
const REPORT = object({
  name: string,
  peerUrls: array(string),
  current: string,
  next: string.optional(),
  previous: string.optional(),
  revocations: string,
  failure: string.optional(),
  peers: array(string),
  clients: array(CLIENT),
});
const MEMBERS = array(object({ name: string.optional(), peerURLs: array(string) }));
const FLEET = object({
  hosts: array(object({ name: string, peerUrls: array(string) })),
});

export interface HostAddress {
  readonly name: string;
  readonly peerUrls: readonly string[];
}

export interface SilentHost extends HostAddress {
  readonly error: string;
}

export interface HostResponses {
  readonly reports: readonly SecretReport[];
  readonly silent: readonly SilentHost[];
  /** Whether any host listed the cluster's members. If not, some hosts may have been missed. */
  readonly isComplete: boolean;
}

export interface QueryOptions {
  readonly file: SecretFile;
  /** Peer URLs to start from. If there are none, the host that the command runs on is asked. */
  readonly urls: readonly string[];
  readonly timeoutMs: number;
}

/** Reads an entry of --hosts: HOST, HOST:PORT or a peer URL. Throws CliError. */
export function peerUrlOf(text: string): string {
  if (/^unixs?:\/\/./.test(text)) return text;
  const [, host, port = PEER_PORT] =
    /^(?:https?:\/\/)?(\[[\da-f:.]+\]|[\w.-]+)(?::(\d{1,5}))?\/?$/i.exec(
      isIP(text) === 6 ? `[${text}]` : text,
    ) ?? [];
  if (host === undefined || Number(port) > 65_535) {
    throw badArgs(`--hosts: cannot read "${text}"; use HOST, HOST:PORT or a peer URL`);
  }
  return `https://${host}:${port}`;
}

export async function queryHosts({ file, urls, timeoutMs }: QueryOptions): Promise<HostResponses> {
  const get = getterOf(file, timeoutMs);
  const reports = new Map<string, SecretReport>();
  const silent: SilentHost[] = [];
  const asked = new Set<string>();
  let isComplete = false;

  /** Fetches one host's report, and returns the other hosts that it lists. */
  const ask = async (host: HostAddress): Promise<HostAddress[]> => {
    let error = "";
    for (const url of host.peerUrls) {
      try {
        const report = await reportOf(get, url);
        reports.set(report.peerUrls.join(), report);
        for (const own of report.peerUrls) asked.add(own);
        const known = await hostsKnownTo(get, url);
        isComplete ||= known.length > 0;
        return known;
      } catch (thrown) {
        error = reasonOf(thrown);
      }
    }
    silent.push({ ...host, error });
    return [];
  };
  const isNew = ({ peerUrls }: HostAddress): boolean => {
    if (asked.size >= URLS_MAX || peerUrls.every((url) => asked.has(url))) return false;
    for (const url of peerUrls) asked.add(url);
    return true;
  };

  let round = urls.length > 0 ? urls.map((url) => ({ name: "", peerUrls: [url] })) : [thisHost()];
  for (const url of urls) asked.add(url);
  while (round.length > 0) {
    round = (await Promise.all(round.map(ask)))
      .flat()
      .filter(isNew)
      .map(({ name, peerUrls }) => ({ name, peerUrls: [...peerUrls] }));
  }
  silent.push(...unlisted([...reports.values()], silent));
  const byName = (a: HostAddress, b: HostAddress): number => a.name.localeCompare(b.name);
  return { reports: [...reports.values()].sort(byName), silent: silent.sort(byName), isComplete };
}

/**
 * Finds hosts that another host reports as connected, but that were not queried because their
 * address is unknown. For example, a slow standby can be missing from the fleet status. It must
 * still get the new secret file.
 */
export function unlisted(
  reports: readonly Pick<SecretReport, "name" | "peers">[],
  silent: readonly HostAddress[],
): SilentHost[] {
  const names = new Set(reports.flatMap(({ peers }) => peers));
  for (const { name } of [...reports, ...silent]) names.delete(name);
  const error = "it is connected, but no host lists its address; try again, or add it to --hosts";
  return [...names].map((name) => ({ name, peerUrls: [], error }));
}

/**
 * Returns a peer URL for each IP address of this host. Trying only loopback would miss an agent,
 * whose peer port does not listen there.
 */
function thisHost(): { name: string; peerUrls: string[] } {
  const addresses = ownHosts([]).filter((host) => isIP(host) !== 0);
  return { name: "this host", peerUrls: addresses.map(peerUrlOf) };
}

type Get = (url: string, path: string) => Promise<HttpPage>;

/**
 * Returns a function that makes GET requests to peer ports. During a rotation, `file` holds several
 * cluster secrets, and a host with an older copy knows only some of them. The function therefore
 * tries a client certificate from each secret in turn.
 */
function getterOf(file: SecretFile, timeoutMs: number): Get {
  const { ca } = toolCredentials(file, "peer", "");
  const identities = secretsIn(file).map((current) => ({
    ...toolCredentials({ ...file, current, next: undefined, previous: undefined }, "peer", ""),
    ca,
  }));
  // The agents' routes require this header, to keep browsers out.
  const headers = { "x-holdfast-agent": "" };
  // A host that is migrating to a cluster secret has two certificates: its old one, and one derived
  // from the secret. It presents the latter only if the client offers SECRET_PROTOCOL through ALPN.
  const ALPNProtocols = ["http/1.1", SECRET_PROTOCOL];
  return async (url, path) => {
    // Always use TLS. A member that is moving to TLS still advertises http, but accepts both.
    const base = url.replace(/^(http|unix):/, "$1s:").replace(/\/$/, "");
    let refusal: unknown;
    for (const tls of identities) {
      try {
        return await httpGet(`${base}/`, { path, tls, timeoutMs, headers, ALPNProtocols });
      } catch (error) {
        if (!(error instanceof HttpGetError) || !isClosed(error)) throw error;
        refusal = error;
      }
    }
    throw refusal;
  };
}

function isClosed({ code }: HttpGetError): boolean {
  return code === "ECONNRESET" || code === "EPIPE";
}

async function reportOf(get: Get, url: string): Promise<SecretReport> {
  const { status, body } = await get(url, SECRET_REPORT_PATH);
  const report = status === 200 ? parseAs(REPORT, body) : undefined;
  if (report === undefined) throw new Error(`it sent no report (status ${status})`);
  return report;
}

/**
 * The members and fleet hosts that a host knows. Both pages are read, because a standby has no
 * member list, and a member without an agent has no fleet status.
 */
async function hostsKnownTo(get: Get, url: string): Promise<HostAddress[]> {
  const read = async <T>(path: string, schema: Schema<T>): Promise<T | undefined> => {
    const { status, body } = await get(url, path);
    return status === 200 ? parseAs(schema, body) : undefined;
  };
  const [members = [], fleet] = await Promise.all([
    read("/members", MEMBERS),
    read("/fleet/status", FLEET),
  ]);
  return [
    ...members.map(({ name = "", peerURLs }) => ({ name, peerUrls: peerURLs })),
    ...(fleet?.hosts ?? []),
  ];
}

function reasonOf(error: unknown): string {
  if (!(error instanceof HttpGetError)) return errorText(error);
  if (/SELF_SIGNED|UNABLE_TO_/.test(error.code)) {
    return (
      "it has none of the secrets in this file, its peer port has a certificate of its own, " +
      "or this is not its peer port"
    );
  }
  return isClosed(error) ? "it closed the connection; see its log" : error.message;
}
