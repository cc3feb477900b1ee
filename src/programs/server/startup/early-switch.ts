/**
 * Keeps a member from switching to only the cluster secret while a running peer lacks it. Each such
 * restart would cut off one more member, until the quorum is lost. Only the first such start is
 * checked, so that later a misconfigured peer cannot keep healthy members from restarting.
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

/** The longest delay of that first start when a peer does not respond. */
const ANSWER_MS_MAX = 2_000;

/** `http` connects with only the secret. Throws HostError. */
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

/** False if the peer is down, which tells nothing. */
async function lacksSecret(url: string, http: HttpClient): Promise<boolean> {
  const failure = await probePeer(url, http, ANSWER_MS_MAX);
  if (failure === undefined) return false;
  if (failure instanceof HostError || failureOf(failure).startsWith("ERR_SSL_")) return true;
  if (!url.startsWith("http:")) return false;
  const plain = openHttpClient();
  return (await probePeer(url, plain, ANSWER_MS_MAX).finally(() => plain.close())) === undefined;
}
