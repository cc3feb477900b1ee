/** Tracks the certificates of connected clients, in order to warn before one expires. */
import type { X509Certificate } from "node:crypto";
import { warningPeriodMs } from "./certificate-expiry.ts";
import { commonNameOf } from "./certificate-names.ts";

const DAY_MS = 86_400_000;
/**
 * Warn at least this long before a certificate expires. The Prometheus alert for client
 * certificates uses the same period, so `holdfast health` can always show which client triggered
 * it.
 */
const WARNING_PERIOD_MS_MIN = 7 * DAY_MS;

export interface ClientCertificate {
  readonly name: string;
  readonly address: string;
  readonly expiresAtMs: number;
}

interface ClientSocket {
  readonly remoteAddress?: string | undefined;
  readonly destroyed: boolean;
  once(event: "close", listener: () => void): unknown;
}

export class ClientCertificates {
  /** The certificate of each open connection. The port's connection limit bounds this set. */
  readonly #open = new Set<ClientCertificate & { readonly warnsFromMs: number }>();

  /** Keeps a verified certificate until its connection closes. */
  add(socket: ClientSocket, leaf: X509Certificate): void {
    const expiresAtMs = leaf.validToDate.getTime();
    const validMs = expiresAtMs - leaf.validFromDate.getTime();
    // Skip certificates that are valid for a week or less. They are renewed automatically, and even
    // a fresh one would trigger the warning.
    if (socket.destroyed || validMs <= WARNING_PERIOD_MS_MIN) return;
    const entry = {
      name: commonNameOf(leaf),
      address: socket.remoteAddress?.replace(/^::ffff:/, "") ?? "unix",
      expiresAtMs,
      warnsFromMs: expiresAtMs - Math.max(WARNING_PERIOD_MS_MIN, warningPeriodMs(leaf)),
    };
    this.#open.add(entry);
    socket.once("close", () => this.#open.delete(entry));
  }

  /** The earliest expiry of any connected client's certificate, in Unix milliseconds. */
  get firstExpiryMs(): number | undefined {
    let first: number | undefined;
    for (const { expiresAtMs } of this.#open) first = Math.min(first ?? expiresAtMs, expiresAtMs);
    return first;
  }

  /** Certificates that have expired or soon will, earliest first, one per name and address. */
  expiring(nowMs: number): ClientCertificate[] {
    const due = [...this.#open]
      .filter(({ warnsFromMs }) => nowMs >= warnsFromMs)
      .sort((a, b) => a.expiresAtMs - b.expiresAtMs);
    const byClient = Map.groupBy(due, ({ name, address }) => `${address} ${name}`);
    return [...byClient.values()].flatMap((same) => same.slice(0, 1));
  }
}
