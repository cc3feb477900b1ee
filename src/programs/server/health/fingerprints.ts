/**
 * Hashes the settings that must be the same on all hosts, so that the health check can compare
 * them. Each flag's `agreement` field says what is hashed.
 */
import { createHash } from "node:crypto";
import { QUOTA_BYTES_DEFAULT } from "#base";
import type { TlsMaterial } from "#host";
import type { ClusterSecret } from "#host/pki";
import type { TokenSigner } from "#io";
import type { Retention } from "#member";
import { isS3Url } from "#s3/location";
import type { ServerConfig } from "../config/config.ts";
import { type EffectFlagName, FLAGS, type FlagName } from "../config/flag-table.ts";
import { isExposedUrl } from "../config/tls-config.ts";
import { HOLDFAST_VERSION } from "../config/versions.ts";

/**
 * A host's resolved configuration, and what it has loaded from the files that its flags specify.
 */
export interface InEffect {
  readonly config: ServerConfig;
  readonly isAgent: boolean;
  readonly secret: ClusterSecret | undefined;
  readonly clientTls: TlsMaterial | undefined;
  readonly peerTls: TlsMaterial | undefined;
  /** The TLS material for outgoing peer connections, which may use a separate certificate. */
  readonly diallingTls?: TlsMaterial | undefined;
  readonly signer: TokenSigner | undefined;
  /** The member's automatic compaction, which in a fleet may differ from its flags. */
  readonly retention?: Retention | undefined;
}

/**
 * The values to compare for flags that hosts may spell differently, or point at different paths.
 * None of these values contains a secret.
 */
const EFFECTS: Readonly<Record<EffectFlagName, (host: InEffect) => unknown>> = {
  "quota-backend-bytes": ({ config }) =>
    Math.max(0, config.flags["quota-backend-bytes"] || QUOTA_BYTES_DEFAULT),
  // "off" is periodic mode without a retention.
  "auto-compaction-mode": ({ retention }) =>
    retention?.mode === "off" ? "periodic" : retention?.mode,
  "auto-compaction-retention": ({ retention }) => retention,
  "auth-token": ({ signer }) => signer && [signer.keyId, signer.ttlMs, signer.canSign],
  // Compare only the IDs of the secrets. Differing revocations are reported by another finding.
  "cluster-secret-file": ({ secret }) => {
    const { current, next, previous } = secret?.file ?? {};
    return [current?.id, next?.id, previous?.id];
  },
  "trusted-ca-file": ({ config, clientTls }) =>
    config.flags["trusted-ca-file"] && anchorsOf(clientTls),
  "peer-trusted-ca-file": ({ config, peerTls }) =>
    config.flags["peer-trusted-ca-file"] && anchorsOf(peerTls),
  // Compare whether clients on other hosts can connect without TLS. A single host that allows this
  // opens the whole cluster.
  "listen-client-urls": ({ config }) =>
    [...config.listenClientUrls, ...config.listenClientHttpUrls].some(isExposedUrl),
  // All hosts must use the same bucket. A directory's path may differ between hosts, so compare
  // only whether one is set.
  "backup-location": ({ config: { flags } }) => {
    const location = flags["backup-location"];
    return isS3Url(location) ? location.replace(/\/+$/, "") : location !== "";
  },
};

function anchorsOf(tls: TlsMaterial | undefined): string[] {
  return [...new Set(tls?.anchors.map(({ fingerprint256 }) => fingerprint256))].sort();
}

export function fingerprintsOf(host: InEffect): Record<string, string> {
  const compared = FLAGS.filter(
    ({ name, agreement, section }) =>
      agreement !== "none" &&
      (host.isAgent || section !== "Agent") &&
      (host.retention !== undefined || !name.startsWith("auto-compaction-")),
  );
  const rows = compared.map(({ name, agreement }) => {
    const value = host.config.flags[name as FlagName];
    if (agreement === "effect") return [`--${name}`, EFFECTS[name as EffectFlagName](host)];
    if (agreement === "presence") return [`--${name}`, value !== ""];
    return [`--${name}`, Array.isArray(value) ? [...new Set(value as string[])].sort() : value];
  });
  rows.push(["the Holdfast version", HOLDFAST_VERSION]);
  return Object.fromEntries(rows.map(([name, value]) => [name, fingerprint(value)]));
}

export function fingerprint(value: unknown): string {
  return createHash("sha256")
    .update(JSON.stringify([value]))
    .digest("hex")
    .slice(0, 16);
}
