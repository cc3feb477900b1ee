/** Updates a member's peer URLs in the member list when it switches between http and https. */
import { errorText, peerAddressOf } from "#base";
import { systemTimers } from "#host";
import type { Timer } from "#io";
import { promised } from "#member";
import type { Running } from "../parts/needs.ts";

const RETRY_MS = 1_000;

/**
 * Whether two URL lists differ, but only in their schemes. Any other change of peer URLs needs
 * `member update`, as in etcd.
 */
export function differsInSchemeOnly(a: readonly string[], b: readonly string[]): boolean {
  const text = (urls: readonly string[]): string => urls.toSorted().join();
  return text(a) !== text(b) && text(a.map(peerAddressOf)) === text(b.map(peerAddressOf));
}

/**
 * Updates the scheme of this member's peer URLs in the member list, once the member has caught up.
 * Retries until it succeeds. Returns a function that cancels it.
 */
export function followPeerScheme({ config, logger, member }: Running): () => void {
  const advertised = config.advertisePeerUrls;
  let timer: Timer | undefined;
  let isCanceled = false;
  const update = async (): Promise<void> => {
    const registered = member.members().find(({ id }) => id === member.id)?.peerUrls ?? [];
    if (isCanceled || !differsInSchemeOnly(registered, advertised)) return;
    try {
      await promised((waiter) => member.cluster.update(member.id, advertised, waiter));
    } catch (error) {
      if (isCanceled) return;
      logger.warn("cannot update this member's peer URLs; retrying", { error: errorText(error) });
      timer = systemTimers.after(RETRY_MS, () => void update());
    }
  };
  void member.published.then((isPublished) => (isPublished ? update() : undefined));
  return () => {
    isCanceled = true;
    timer?.cancel();
  };
}
