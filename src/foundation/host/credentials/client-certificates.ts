/** The certificates of the clients that are connected, for a warning before one expires. */
import type { X509Certificate } from "node:crypto";
import { warningPeriodMs } from "./certificate-expiry.ts";
import { commonNameOf } from "./certificate-names.ts";

const DAY_MS = 86_400_000;
/** As early as the alert rule, so that `health` can always name the client of an alert. */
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
  /** One for each connection, so the port's connection limit bounds it. */
  readonly #open = new Set<ClientCertificate & { readonly warnsFromMs: number }>();

  /** Keeps a verified certificate until its connection closes. */
  add(socket: ClientSocket, leaf: X509Certificate): void {
    const expiresAtMs = leaf.validToDate.getTime();
    const validMs = expiresAtMs - leaf.validFromDate.getTime();
    // A machine renews one that lasts only days, and no renewal would end the warning.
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

  /** In Unix milliseconds. Undefined if no client with a certificate is connected. */
  get firstExpiryMs(): number | undefined {
    let first: number | undefined;
    for (const { expiresAtMs } of this.#open) first = Math.min(first ?? expiresAtMs, expiresAtMs);
    return first;
  }

  /** Those that have expired or soon will: each name and address once, the earliest first. */
  expiring(nowMs: number): ClientCertificate[] {
    const due = [...this.#open]
      .filter(({ warnsFromMs }) => nowMs >= warnsFromMs)
      .sort((a, b) => a.expiresAtMs - b.expiresAtMs);
    const byClient = Map.groupBy(due, ({ name, address }) => `${address} ${name}`);
    return [...byClient.values()].flatMap((same) => same.slice(0, 1));
  }
}
