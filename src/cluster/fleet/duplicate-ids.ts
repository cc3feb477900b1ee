/** Finds hosts that share a host id, as cloned machines do. */

interface Identified {
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** Groups the hosts that share an ID. An empty ID means unknown, and is never a duplicate. */
export function duplicatesAmong<Host extends Identified>(hosts: readonly Host[]): Host[][] {
  const ids = new Set(hosts.map(({ id }) => id).filter((id) => id !== ""));
  const groups = [...ids].map((id) => hosts.filter((host) => host.id === id));
  return groups.filter((group) => group.length > 1);
}

/**
 * The warning about hosts that share an ID. It lists their URLs, since clones often share a name
 * too.
 */
export function duplicateText(group: readonly Identified[]): string {
  const hosts = group.map(({ name, peerUrls }) => `${name} (${peerUrls[0]})`).sort();
  return (
    `${hosts.join(" and ")} have the same host id; restart each clone ` +
    "with a --host-id of its own"
  );
}
