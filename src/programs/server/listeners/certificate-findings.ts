/** The findings about certificates that have expired or soon will. */
import type { ClientCertificates, TlsMaterial } from "#host";
import { diagnose, type Finding } from "#runbook";

/** The maximum number of clients that a finding lists. */
const CLIENTS_NAMED_MAX = 8;

function expiryText(expiresAtMs: number, nowMs: number): string {
  const time = `${new Date(expiresAtMs).toISOString().slice(0, 16).replace("T", " ")} UTC`;
  return `${expiresAtMs < nowMs ? "expired" : "expires"} on ${time}`;
}

/** Reports expiring client certificates. The clients' names are shown only to the root user. */
export function clientCertificateFindings(
  name: string,
  certificates: ClientCertificates,
  nowMs: number,
  isRoot: boolean,
): Finding[] {
  const due = certificates.expiring(nowMs);
  const [first] = due;
  if (first === undefined) return [];
  const clients = due
    .slice(0, isRoot ? CLIENTS_NAMED_MAX : 0)
    .map((one) => `${JSON.stringify(one.name)} at ${one.address}`);
  const expiry = expiryText(first.expiresAtMs, nowMs);
  return [diagnose("client-certificate-expiring", { name, count: due.length, clients, expiry })];
}

/** Reports an expiring certificate. Pass `tls` only for a port that uses certificate files. */
export function ownCertificateFindings(
  name: string,
  tls: TlsMaterial | undefined,
  nowMs: number,
  isForPeers = false,
): Finding[] {
  const due = tls?.expiring(nowMs);
  if (due === undefined) return [];
  // Reload the files, in case they were renewed. They are otherwise reloaded only during a
  // handshake, and a peer port may see none for months.
  void tls?.refresh();
  const expiry = expiryText(due.expiresAtMs, nowMs);
  const cutOff = isForPeers && due.expiresAtMs < nowMs ? ({ isCutOff: true } as const) : {};
  return [diagnose("certificate-expiring", { name, file: due.file, expiry, ...cutOff })];
}
