/** `--accept-rollback` and `--join-incarnation` give up writes once. Left in place, they do not. */
import { type DataDirectory, readPeers, readUsedFlags, writeUsedFlags } from "#datadir";
import type { OpenMemberOptions } from "./options.ts";

type Consent = Pick<OpenMemberOptions, "acceptsRollback" | "joinIncarnation">;
type Options = Consent & Pick<OpenMemberOptions, "disk" | "logger">;

const ACCEPT = "--accept-rollback";

function flagsOf({ acceptsRollback, joinIncarnation }: Consent): string[] {
  const join = joinIncarnation === undefined ? [] : [`--join-incarnation=${joinIncarnation}`];
  return acceptsRollback ? [ACCEPT, ...join] : join;
}

/** The flags that count at this start. */
export async function unusedConsent(options: Options, paths: DataDirectory): Promise<Consent> {
  const { disk, logger } = options;
  let { acceptsRollback, joinIncarnation } = options;
  const used = await readUsedFlags({ disk, paths });
  for (const flag of flagsOf(options).filter((one) => used.includes(one))) {
    if (flag === ACCEPT) acceptsRollback = false;
    // A member without an incarnation is still on its way into the one that the flag names.
    else if ((await readPeers(disk, paths))?.incarnation === undefined) continue;
    else joinIncarnation = undefined;
    logger.warn(
      `ignoring ${flag}: it has already taken effect here; remove the flag, or, to use it again, ` +
        `delete ${paths.usedFlags} and restart`,
    );
  }
  return { acceptsRollback, joinIncarnation };
}

/** Call it before the member runs. A start without a flag lets that flag count again. */
export function markConsentUsed(options: Options, paths: DataDirectory): Promise<void> {
  return writeUsedFlags({ disk: options.disk, paths }, flagsOf(options));
}
