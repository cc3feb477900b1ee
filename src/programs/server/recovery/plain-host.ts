/** Gives the supervisor of a member without an agent its flags, and this process's I/O. */
import { resolve } from "node:path";
import { isTlsUrl } from "#base";
import { holdingTimers, hostDisk, systemClock, systemEntropy, systemTimers } from "#host";
import type { HttpClient, Logger } from "#io";
import {
  httpFacts,
  PeerDirectory,
  PlainHost,
  type PlainHostOptions,
  ReplacedFile,
  WaitFile,
} from "#supervisor";
import type { ServerConfig } from "../config/config.ts";

type Ports = Pick<ServerConfig, "listenPeerUrls" | "advertisePeerUrls"> & {
  readonly flags: Pick<ServerConfig["flags"], "election-timeout">;
};

export function openDirectory(http: HttpClient, config: Ports, logger: Logger): PeerDirectory {
  const offersPlainText =
    !config.listenPeerUrls.every(isTlsUrl) && !config.advertisePeerUrls.every(isTlsUrl);
  return new PeerDirectory({
    run: systemEntropy.bytes(8).toString("hex"),
    transport: httpFacts(http, config.flags["election-timeout"]),
    // A host that uses only TLS must not trust a response in plain text. Its flags count too,
    // because a restore may have registered an https URL in a cluster without TLS.
    mayAsk: (url, self) => isTlsUrl(url) || offersPlainText || !self.peerUrls.every(isTlsUrl),
    onError: (url, error) => logger.debug("cannot compare data with a peer", { url, error }),
    clock: systemClock,
  });
}

/** Reads what the host has stored about other sides. Call it before the member opens. */
export async function openHostFiles(
  config: ServerConfig,
): Promise<Pick<PlainHostOptions, "replaced" | "waitFile">> {
  return {
    replaced: await ReplacedFile.open(hostDisk, config),
    waitFile: await WaitFile.open(hostDisk, config.dataDirectory),
  };
}

export function openPlainHost(
  { name, advertisePeerUrls, initialCluster, dataDirectory, flags }: ServerConfig,
  parts: Pick<
    PlainHostOptions,
    "directory" | "end" | "logger" | "member" | "replaced" | "waitFile"
  >,
): PlainHost {
  return new PlainHost({
    ...parts,
    name,
    advertisedUrls: advertisePeerUrls,
    listedUrls: initialCluster.flatMap(({ peerUrls }) => peerUrls),
    dataDirectory: resolve(dataDirectory),
    servesAlone: flags["force-new-cluster"] || flags.replica,
    electionTimeoutMs: flags["election-timeout"],
    disk: hostDisk,
    clock: systemClock,
    timers: systemTimers,
    holdingTimers,
  });
}
