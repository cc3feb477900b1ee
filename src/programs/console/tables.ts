/** Reads guards and subnets. */
import type { Client } from "#client";
import type { GuardsView, SubnetsView } from "./api.ts";
import type { RequestFields } from "./request.ts";

export async function readGuards(client: Client, fields: RequestFields): Promise<GuardsView> {
  const { isBehind, readRegistry } = await import("#client/guard");
  const registryPrefix = fields.text("prefix") || undefined;
  const { guards, switchover } = await readRegistry(client, { registryPrefix });
  const rows = guards.map((guard) => {
    const { id, registration: found } = guard;
    return {
      id,
      name: found?.name ?? id,
      key: found === undefined ? "" : `${found.key}${found.isPrefix ? "*" : ""}`,
      state: found?.state ?? "invalid registration",
      revision: found?.revision,
      maxStaleMs: found?.maxStaleMs,
      isBehind: switchover !== undefined && isBehind(guard, switchover),
    };
  });
  if (switchover === undefined) return { guards: rows, switchover };
  // Count all guards that the switchover affects, whether or not they have confirmed it. To find
  // them, pretend that its revision is Infinity, which makes `isBehind` true for every affected
  // guard.
  const unreachable = { ...switchover, revision: Number.POSITIVE_INFINITY };
  const total = guards.filter((guard) => isBehind(guard, unreachable)).length;
  const confirmed = total - rows.filter((row) => row.isBehind).length;
  return { guards: rows, switchover: { revision: switchover.revision, confirmed, total } };
}

export async function readSubnets(client: Client, fields: RequestFields): Promise<SubnetsView> {
  const { DEFAULT_PREFIX, readNetwork } = await import("#subnet-store");
  const prefix = fields.text("prefix") || DEFAULT_PREFIX;
  return { prefix, ...(await readNetwork(client, prefix)) };
}
