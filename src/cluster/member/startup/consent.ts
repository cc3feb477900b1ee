/**
 * `--accept-rollback` and `--join-incarnation` can discard writes, so each takes effect only once.
 * A flag that is left in the configuration is ignored at later starts. The peers also record
 * `--join-incarnation`, because it acts on an empty directory, where the local record is gone.
 */
import { type DataDirectory, readPeers, readUsedFlags, writeUsedFlags } from "#datadir";
import type { Opening, OpenMemberOptions } from "./options.ts";

type Consent = Pick<OpenMemberOptions, "acceptsRollback" | "joinIncarnation">;
type Options = Consent & Pick<OpenMemberOptions, "disk" | "logger">;

const ACCEPT = "--accept-rollback";
const JOIN = "--join-incarnation";

function flagsOf({ acceptsRollback, joinIncarnation }: Consent): string[] {
  const join = joinIncarnation === undefined ? [] : [`${JOIN}=${joinIncarnation}`];
  return acceptsRollback ? [ACCEPT, ...join] : join;
}

/** Returns the flags that have not taken effect before, and warns about flags already used. */
export async function unusedConsent(
  options: Options,
  paths: DataDirectory,
): Promise<Consent & Pick<Opening, "hasJoinFlag" | "hadJoinFlag">> {
  const { disk, logger } = options;
  let { acceptsRollback, joinIncarnation } = options;
  const used = await readUsedFlags({ disk, paths });
  for (const flag of flagsOf(options).filter((one) => used.includes(one))) {
    if (flag === ACCEPT) acceptsRollback = false;
    // Keep --join-incarnation while the member has no incarnation, since it is still joining.
    else if ((await readPeers(disk, paths))?.incarnation === undefined) continue;
    else joinIncarnation = undefined;
    logger.warn(
      `ignoring ${flag}: an earlier start has used it; remove the flag, or, to use it again, ` +
        `delete ${paths.usedFlags} and restart`,
    );
  }
  const hasJoinFlag = options.joinIncarnation !== undefined;
  const hadJoinFlag = used.includes(`${JOIN}=${options.joinIncarnation}`);
  return { acceptsRollback, joinIncarnation, hasJoinFlag, hadJoinFlag };
}

/**
 * Records the flags as used, so that later starts ignore them. Call it before the member runs.
 * Starting once without a flag clears its record, so the flag can then be used again.
 */
export function markConsentUsed(options: Options, paths: DataDirectory): Promise<void> {
  return writeUsedFlags({ disk: options.disk, paths }, flagsOf(options));
}
