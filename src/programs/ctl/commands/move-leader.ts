/** The `move-leader` command, which transfers leadership to another member (CT-21). */
import type { Client, StatusResponse } from "#client";
import type { Command } from "../command.ts";
import { badArgs, parseUint64 } from "#cli";
import { printMoveLeader } from "../print/maintenance.ts";

export const moveLeader: Command = {
  usage: "<id>",
  description:
    "Transfers leadership to another voting member without waiting for an election timeout. One\n" +
    "of the endpoints must be the leader. Leader priorities do not undo it: see `member priority`.",
  examples: [
    {
      line: "etcdctl --endpoints=10.10.1.10:2379,10.10.1.11:2379 move-leader cca4e6f315097b3b",
      says: "move leadership before restarting the leader's host",
    },
  ],
  flags: [],
  run: async (context, args) => {
    const [text] = args;
    if (text === undefined || args.length > 1) {
      throw badArgs("move-leader command needs 1 argument");
    }
    const target = idOf(text);
    const client = await context.client();
    const leader = await findLeader(client, context.timeoutMs);
    if (leader === undefined) {
      const shown = context.flags.list("endpoints").join(" ");
      throw badArgs(`no leader endpoint given at [${shown}]`);
    }
    const { timeoutMs } = context;
    const answer = await client.at(leader.endpoint).moveLeader(target, { timeoutMs });
    context.print(printMoveLeader(answer, leader.id, target));
  },
};

function idOf(text: string): bigint {
  try {
    return parseUint64(text, 16);
  } catch (error) {
    throw badArgs((error as Error).message);
  }
}

/**
 * Returns the endpoint and ID of the leader. If no endpoint reports being the leader, the result is
 * undefined when all endpoints responded, and a rejection otherwise.
 */
async function findLeader(
  client: Client,
  timeoutMs: number,
): Promise<{ readonly endpoint: string; readonly id: bigint } | undefined> {
  const asked = client.endpoints.map(async (endpoint) => {
    const status: StatusResponse = await client.at(endpoint).status({ timeoutMs });
    return { endpoint, id: status.header.memberId, isLeader: isLeader(status) };
  });
  const found = await Promise.any(
    asked.map(async (answer) => {
      const one = await answer;
      if (!one.isLeader) throw new Error("not the leader");
      return one;
    }),
  ).catch(() => undefined);
  if (found === undefined) await Promise.all(asked);
  return found;
}

function isLeader({ leader, header }: StatusResponse): boolean {
  return leader === header.memberId;
}
