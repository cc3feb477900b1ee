/** Detects whether clients can connect to the peer port, which bypasses authentication. */
import { isTlsUrl } from "#base";
import { diagnose, type Finding } from "#runbook";
import type { TlsMaterial } from "#host";
import { isExposedUrl } from "../config/tls-config.ts";

const SHARED_CA = "it trusts the CA that issues client certificates";

export interface PortSettings {
  readonly name: string;
  readonly listenPeerUrls: readonly string[];
  readonly clientTls: TlsMaterial | undefined;
  readonly peerTls: TlsMaterial | undefined;
  readonly isAuthEnabled: boolean;
}

/** Reports an agent's peer port that other hosts can reach without TLS. */
export function agentExposure({
  name,
  listenPeerUrls,
}: Pick<PortSettings, "name" | "listenPeerUrls">): Finding[] {
  const url = listenPeerUrls.find(isExposedUrl);
  return url === undefined ? [] : [diagnose("peer-port-plain", { name, url })];
}

/** Reports a peer port that is open to clients, unless the client port is unrestricted too. */
export function peerExposure(settings: PortSettings): Finding[] {
  const cause = causeOf(settings);
  return cause === undefined ? [] : [diagnose("peer-port-open", { name: settings.name, cause })];
}

/**
 * Like `peerExposure`, but does not report a CA shared by the client and peer ports if every
 * certificate from that CA already has full access on the client port. kubeadm sets up etcd that
 * way.
 */
export function harmfulPeerExposure(settings: PortSettings): Finding[] {
  const { clientTls, isAuthEnabled } = settings;
  const isRestricted = isAuthEnabled || clientTls?.restrictsNames || clientTls?.hasRevocationList;
  return !isRestricted && causeOf(settings) === SHARED_CA ? [] : peerExposure(settings);
}

function causeOf(settings: PortSettings): string | undefined {
  const { listenPeerUrls, clientTls, peerTls, isAuthEnabled } = settings;
  if (!isAuthEnabled && clientTls?.asksForCertificate !== true) return undefined;
  const plain = listenPeerUrls.find(isExposedUrl);
  if (plain !== undefined) return `${plain} does not use TLS`;
  if (peerTls === undefined || !listenPeerUrls.some(isTlsUrl)) return undefined;
  if (!peerTls.asksForCertificate) return "it asks for no certificate";
  if (peerTls.restrictsNames) return undefined;
  if (peerTls.anchors.length === 0) return "it trusts every CA of the system";
  // Whether the client and peer ports share a CA. This includes a client CA that was signed by a
  // peer CA, because a client can send it to the peer port as an intermediate certificate.
  const isShared = clientTls?.anchors.some((client) =>
    peerTls.anchors.some(
      ({ publicKey }) => client.publicKey.equals(publicKey) || client.verify(publicKey),
    ),
  );
  return isShared === true ? SHARED_CA : undefined;
}
