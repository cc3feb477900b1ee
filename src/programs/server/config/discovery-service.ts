/**
 * Implements `--discovery-endpoints`. Each new member registers in a separate, existing cluster
 * (the discovery service), and reads the initial member list from there.
 */
import { errorText } from "#base";
import { readTlsFiles } from "#cli/open-client";
import { type Client, ClientError, type ClientOptions, connect } from "#client";
import { deriveMemberId, formatId } from "#datadir";
import { Code } from "#errors";
import { holdingTimers, systemDigests } from "#host";
import { type Logger, sleep } from "#io";
import type { BootstrapMember } from "#recovery";
import { ConfigError } from "./config-error.ts";
import type { ServerConfig } from "./config.ts";
import {
  nextDiscoveryStep,
  type Registration,
  type DiscoveryRegistry,
  registryKeys,
} from "./discovery-registry.ts";
import { showInitialCluster } from "./initial-cluster.ts";

type Flags = ServerConfig["flags"];

const POLL_MS = 250;
const RETRY_MS = 2_000;
/** The minimum keepalive interval, as in Go's gRPC. Servers drop clients that ping too often. */
const KEEPALIVE_MS_MIN = 10_000;
/** Status codes that mean wrong credentials, so a retry would not help. */
const REFUSALS: readonly Code[] = [Code.INVALID_ARGUMENT, Code.PERMISSION_DENIED];

/**
 * Registers this member, and waits for the others. Like etcd, it waits without limit, also for a
 * service that is unreachable. Rejects with ConfigError.
 */
export async function discoverMembers(
  config: ServerConfig,
  logger: Logger,
): Promise<BootstrapMember[]> {
  const { name, advertisePeerUrls: peerUrls, clusterToken: token, flags } = config;
  const id = formatId(deriveMemberId(peerUrls, token, systemDigests));
  const own = {
    key: `${registryKeys(token).members}/${id}`,
    value: showInitialCluster([{ name, peerUrls }]),
  };
  const client = connectToService(flags);
  try {
    for (;;) {
      try {
        return await registerAndWait(client, token, own, logger);
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        reportFailure(error, flags["discovery-endpoints"].join(), logger);
        await sleep(holdingTimers, RETRY_MS);
      }
    }
  } finally {
    client.close();
  }
}

async function registerAndWait(
  client: Client,
  token: string,
  own: Registration,
  logger: Logger,
): Promise<BootstrapMember[]> {
  for (let reported = 0, hasRegistered = false; ; hasRegistered = true) {
    const step = nextDiscoveryStep(await readRegistry(client, token), own, hasRegistered);
    if (step.kind === "bootstrap") {
      logger.info("discovery joined cluster successfully", {
        cluster: showInitialCluster(step.members),
      });
      return step.members;
    }
    if (step.kind === "register") await client.kv.put(own.key, own.value);
    else if (step.found !== reported) {
      reported = step.found;
      logger.info("waiting for peers from discovery service", {
        clusterSize: step.size,
        "found-peers": step.found,
      });
    }
    await sleep(holdingTimers, POLL_MS);
  }
}

async function readRegistry({ kv }: Client, token: string): Promise<DiscoveryRegistry> {
  const keys = registryKeys(token);
  const size = (await kv.get(keys.size)).kvs[0]?.value.toString();
  const { kvs } = await kv.get(keys.members, { prefix: true });
  const registrations = kvs
    .toSorted((a, b) => Number(a.createRevision - b.createRevision))
    .map(({ key, value }) => ({ key: key.toString().trim(), value: value.toString().trim() }));
  return { token, size, registrations };
}

function reportFailure(error: ClientError, endpoints: string, logger: Logger): void {
  if (REFUSALS.includes(error.code)) {
    throw new ConfigError(
      `the discovery service at ${endpoints} refused this member: ${error.message}; check ` +
        "--discovery-user and --discovery-password, and that user's access to /_etcd/registry/",
    );
  }
  logger.error(
    "cannot use the discovery service; retrying. Check that it runs, and that " +
      "--discovery-endpoints and the discovery TLS flags are right",
    { "discovery-endpoints": endpoints, error: error.message },
  );
}

function connectToService(flags: Flags): Client {
  const { "discovery-cacert": ca, "discovery-cert": cert, "discovery-key": key } = flags;
  const insecureSkipVerify = flags["discovery-insecure-skip-tls-verify"];
  try {
    const files = readTlsFiles({ ca, cert, key });
    const isTls = files || insecureSkipVerify || !flags["discovery-insecure-transport"];
    return connect({
      endpoints: flags["discovery-endpoints"],
      tls: isTls
        ? { ...files, ...(insecureSkipVerify && { ca: undefined, insecureSkipVerify }) }
        : undefined,
      user: userOf(flags),
      timeoutMs: flags["discovery-request-timeout"] || undefined,
      connectTimeoutMs: flags["discovery-dial-timeout"] || undefined,
      keepalive: {
        timeMs: Math.max(flags["discovery-keepalive-time"], KEEPALIVE_MS_MIN),
        timeoutMs: flags["discovery-keepalive-timeout"] || undefined,
      },
    });
  } catch (error) {
    throw new ConfigError(`invalid --discovery-* flags: ${errorText(error)}`);
  }
}

function userOf(flags: Flags): ClientOptions["user"] {
  const { "discovery-user": name, "discovery-password": password } = flags;
  if (name === "") return undefined;
  const colon = name.indexOf(":");
  if (password !== "" || colon < 0) return { name, password };
  return { name: name.slice(0, colon), password: name.slice(colon + 1) };
}
