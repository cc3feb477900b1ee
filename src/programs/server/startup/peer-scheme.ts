/** Changes a member's registered peer URLs between http and https, to those that it advertises. */
import { errorText } from "#base";
import type { Logger, Timer, Timers } from "#io";
import { promised, type RaftMember } from "#member";
import { addressOf } from "../listeners/transition-step.ts";

const RETRY_MS = 1_000;

/** Any other difference is left to `member update`, as in etcd. */
export function differsInSchemeOnly(a: readonly string[], b: readonly string[]): boolean {
  const text = (urls: readonly string[]): string => urls.toSorted().join();
  return text(a) !== text(b) && text(a.map(addressOf)) === text(b.map(addressOf));
}

/** Starts once the member has caught up, and retries until it has succeeded or is canceled. */
export function followPeerScheme(
  member: RaftMember,
  advertised: readonly string[],
  { timers, logger }: { readonly timers: Timers; readonly logger: Logger },
): Pick<Timer, "cancel"> {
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
      timer = timers.after(RETRY_MS, () => void update());
    }
  };
  void member.published.then((isPublished) => (isPublished ? update() : undefined));
  return {
    cancel: () => {
      isCanceled = true;
      timer?.cancel();
    },
  };
}
