/** Hosts that share a host id, as cloned machines do. */
import type { Logger } from "#io";

interface Identified {
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** The groups of two or more. An empty id is unknown, and equals no other. */
export function duplicatesAmong<Host extends Identified>(hosts: readonly Host[]): Host[][] {
  const ids = new Set(hosts.map(({ id }) => id).filter((id) => id !== ""));
  const groups = [...ids].map((id) => hosts.filter((host) => host.id === id));
  return groups.filter((group) => group.length > 1);
}

/** Clones often have the same name too, so each is given with its address. */
export function duplicateText(group: readonly Identified[]): string {
  const hosts = group.map(({ name, peerUrls }) => `${name} (${peerUrls[0]})`).sort();
  return `${hosts.join(" and ")} have the same host id; restart each clone with a --host-id of its own`;
}

/** Logs each group once. */
export class DuplicateLog {
  readonly #logger: Logger;
  /** A host that has moved is reported at both addresses for up to this long. */
  readonly #delayMs: number;
  #groups = new Map<string, { readonly sinceMs: number; isLogged: boolean }>();

  constructor(logger: Logger, delayMs: number) {
    this.#logger = logger;
    this.#delayMs = delayMs;
  }

  update(hosts: readonly Identified[], nowMs: number): void {
    const before = this.#groups;
    this.#groups = new Map();
    for (const text of duplicatesAmong(hosts).map(duplicateText)) {
      const group = before.get(text) ?? { sinceMs: nowMs, isLogged: false };
      this.#groups.set(text, group);
      if (group.isLogged || nowMs - group.sinceMs <= this.#delayMs) continue;
      group.isLogged = true;
      this.#logger.warn(text);
    }
  }
}
