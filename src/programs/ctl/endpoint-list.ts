/** The endpoints for commands that contact each member separately. */
import { CliError, type Flags, switchFlag } from "#cli";
import type { Context } from "./context.ts";

export const CLUSTER_FLAG = switchFlag(
  "cluster",
  "use the client URLs of all cluster members instead of --endpoints",
);

/** The endpoints as typed or, with --cluster, the client URLs of all members. */
export async function endpointsOf(context: Context, flags: Flags): Promise<readonly string[]> {
  const client = await context.client();
  if (!flags.on("cluster")) {
    // With SRV discovery, only the client knows the endpoints.
    const isTyped = flags.text("discovery-srv") === "";
    return isTyped ? flags.list("endpoints") : client.endpoints;
  }
  try {
    const { members } = await client.cluster.memberList({ timeoutMs: context.timeoutMs });
    return members.flatMap((member) => member.clientUrls);
  } catch (error) {
    const why = (error as Error).message;
    throw new CliError(`failed to fetch endpoints from etcd cluster member list: ${why}`);
  }
}
