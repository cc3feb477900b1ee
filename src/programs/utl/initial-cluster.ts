/** Checks the restored member against `--initial-cluster`, with etcd's error texts. */
import { CliError, formatInitialCluster } from "#cli";
import type { RestoreMember } from "#datadir";

/** Throws CliError unless `name` is a member with exactly the advertised URLs. */
export function checkMembers(
  members: readonly RestoreMember[],
  name: string,
  advertised: readonly string[],
): void {
  const own = members.find((member) => member.name === name);
  if (own === undefined) {
    throw new CliError(`couldn't find local name "${name}" in the initial cluster configuration`);
  }
  const all = members.flatMap(({ peerUrls }) => peerUrls);
  if (new Set(all).size !== all.length) {
    throw new CliError(`initial cluster ${formatInitialCluster(members)} has duplicate url`);
  }
  const missing = own.peerUrls.filter((url) => !advertised.includes(url));
  if (missing.length > 0) {
    throw new CliError(
      `--initial-cluster has ${formatInitialCluster([{ name, peerUrls: missing }])} ` +
        `but missing from --initial-advertise-peer-urls=${advertised.join(",")}`,
    );
  }
  const extra = advertised.filter((url) => !own.peerUrls.includes(url));
  if (extra.length > 0) {
    throw new CliError(
      `--initial-advertise-peer-urls has ${extra.join(",")} but missing from ` +
        `--initial-cluster=${formatInitialCluster([own])}`,
    );
  }
}
