/**
 * Refuses to start a member that accepts only the cluster secret while a running peer does not have
 * the secret yet. Each member restarted that way would be cut off, until quorum is lost. Only a
 * member's first secret-only start is checked, so that a peer that is misconfigured later cannot
 * keep healthy members from restarting.
 */
import { existsSync } from "node:fs";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { pathsOf, readPeers } from "#datadir";
import { failureOf, HostError, hostDisk, openHttpClient } from "#host";
import type { HttpClient } from "#io";
import type { ServerConfig } from "../config/config.ts";
import { peerSecretUseOf } from "../config/tls-config.ts";
import { probePeer } from "../listeners/dialled-peers.ts";

/** The timeout for probing a peer. An unresponsive peer delays startup by this much. */
const ANSWER_MS_MAX = 2_000;

/**
 * Throws HostError if this is the first secret-only start and a running peer lacks the secret.
 * `http` must connect with the cluster secret only.
 */
export async function refuseEarlySwitch(config: ServerConfig, http: HttpClient): Promise<void> {
  const path = pathsOf(config.dataDirectory).secretOnly;
  const use = peerSecretUseOf(config);
  if (use === "transition") await rm(path, { force: true });
  if (use !== "only" || existsSync(path)) return;
  const known = await readPeers(hostDisk, pathsOf(config.dataDirectory));
  const peers = known?.members.filter(({ id }) => id !== known.id) ?? [];
  const checks = peers.map(async ({ name, peerUrls: [url = ""] }) =>
    (await lacksSecret(url, http)) ? [`${name} (${url})`] : [],
  );
  const lacking = config.flags["force-new-cluster"] ? [] : (await Promise.all(checks)).flat();
  if (lacking.length > 0) {
    throw new HostError(
      `running members do not accept this cluster secret: ${lacking.join(", ")}; start ` +
        "every host with its old flags, a copy of the same --cluster-secret-file and " +
        "--tls-transition before you remove that flag " +
        "(docs/operating/tls.md#move-a-running-cluster)",
    );
  }
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await writeFile(path, "");
}

/** Whether the peer is running without the cluster secret. False if the peer is down. */
async function lacksSecret(url: string, http: HttpClient): Promise<boolean> {
  const failure = await probePeer(url, http, ANSWER_MS_MAX);
  if (failure === undefined) return false;
  if (failure instanceof HostError || failureOf(failure).startsWith("ERR_SSL_")) return true;
  if (!url.startsWith("http:")) return false;
  const plain = openHttpClient();
  return (await probePeer(url, plain, ANSWER_MS_MAX).finally(() => plain.close())) === undefined;
}
