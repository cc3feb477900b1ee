/** `lease grant`, `revoke`, `timetolive`, `list` and `keep-alive` (CT-06 to CT-10). */
import { hex16 } from "#base";
import type { LeaseKeepAliveResponse } from "#client";
import { badArgs, CliError, CliExit, Exit, exitCodeOfSignal, parseInt64, switchFlag } from "#cli";
import { errors } from "#errors";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import {
  printGrant,
  printKeepAlive,
  printLeases,
  printRevoke,
  printTimeToLive,
} from "../print/lease.ts";

export const leaseGrant: Command = {
  usage: "<ttl>",
  description:
    "Creates a lease. Keys attached to it are deleted when it is not renewed within its TTL, in\n" +
    "seconds.",
  examples: [{ line: "etcdctl lease grant 60", says: "create a lease with a TTL of 60 seconds" }],
  flags: [],
  run: async (context, args) => {
    const [text] = args;
    if (text === undefined || args.length > 1) {
      throw badArgs("lease grant command needs TTL argument");
    }
    const ttl = Number(
      parsed(
        () => parseInt64(text, 10),
        (why) => `bad TTL (${why})`,
      ),
    );
    const { lease } = await context.client();
    const { timeoutMs } = context;
    // The server raises any lower TTL to its minimum.
    const granted = lease.grant(Math.max(ttl, 1), { timeoutMs });
    const answer = await withErrorPrefix("failed to grant lease", granted);
    context.print(printGrant(answer, context));
  },
};

export const leaseRevoke: Command = {
  usage: "<leaseID>",
  description: "Revokes a lease and deletes the keys attached to it.",
  examples: [
    { line: "etcdctl lease revoke 32695410dcc0ca06", says: "revoke a lease and delete its keys" },
  ],
  flags: [],
  run: async (context, args) => {
    const id = leaseId(args, "lease revoke command needs 1 argument");
    const { lease } = await context.client();
    const { timeoutMs } = context;
    const answer = await withErrorPrefix("failed to revoke lease", lease.revoke(id, { timeoutMs }));
    context.print(printRevoke(id, answer, context));
  },
};

export const leaseTimeToLive: Command = {
  usage: "<leaseID> [options]",
  examples: [
    {
      line: "etcdctl lease timetolive 2d8257079fa1bc0c --keys",
      says: "print the remaining TTL and the attached keys",
    },
  ],
  flags: [switchFlag("keys", "list the keys attached to the lease")],
  run: async (context, args, flags) => {
    const id = leaseId(args, "lease timetolive command needs lease ID as argument");
    const { lease } = await context.client();
    const keys = flags.on("keys");
    const { timeoutMs } = context;
    const answer = await withConnectionExit(lease.timeToLive(id, { keys, timeoutMs }));
    context.print(printTimeToLive(answer, keys, context));
  },
};

export const leaseList: Command = {
  usage: "",
  examples: [{ line: "etcdctl lease list", says: "print the IDs of all leases" }],
  flags: [],
  run: async (context) => {
    const { lease } = await context.client();
    const answer = await withConnectionExit(lease.leases({ timeoutMs: context.timeoutMs }));
    context.print(printLeases(answer, context));
  },
};

export const leaseKeepAlive: Command = {
  usage: "[options] <leaseID>",
  description:
    "Renews a lease until the command is interrupted or the lease expires or is revoked.",
  examples: [
    { line: "etcdctl lease keep-alive 32695410dcc0ca06", says: "keep renewing a lease" },
    { line: "etcdctl lease keep-alive --once 32695410dcc0ca06", says: "renew a lease once" },
  ],
  flags: [switchFlag("once", "renew the lease once and exit")],
  run: async (context, args, flags) => {
    const id = leaseId(args, "lease keep-alive command needs lease ID as argument");
    if (!flags.on("once")) return await keepAlive(context, id);
    const { lease } = await context.client();
    const answer = await withConnectionExit(
      lease.keepAliveOnce(id, { timeoutMs: context.timeoutMs }),
    );
    context.print(printKeepAlive(answer, context));
  },
};

async function keepAlive(context: Context, id: bigint): Promise<void> {
  const { lease } = await context.client();
  const ended = Promise.withResolvers<"SIGINT" | "SIGTERM" | undefined>();
  const show = async (answer: LeaseKeepAliveResponse): Promise<void> => {
    context.print(printKeepAlive(answer, context));
  };
  const keeper = lease.keepAlive(id, {
    onRenewed: (answer) => void show(answer).catch(ended.reject),
  });
  keeper.lost.addEventListener("abort", () => ended.resolve(undefined));
  context.io.onInterrupt(ended.resolve);
  const interruption = await ended.promise.finally(() => keeper.stop());
  if (interruption !== undefined) throw new CliExit(exitCodeOfSignal(interruption));
  // An expired lease and a renewal timeout both have code NotFound, so compare the message.
  if ((keeper.lost.reason as Error).message !== errors.LeaseNotFound.message) {
    throw new CliError(
      `cannot renew lease ${hex16(id)}: no member confirmed a renewal in time, and the lease may ` +
        'still exist; check the cluster with "endpoint health"',
      Exit.BAD_CONNECTION,
    );
  }
  if (context.format === "simple") context.out(`lease ${hex16(id)} expired or revoked.\n`);
}

function leaseId(args: readonly string[], need: string): bigint {
  const [text] = args;
  if (text === undefined || args.length > 1) throw badArgs(need);
  return parsed(
    () => parseInt64(text, 16),
    (why) => `bad lease ID arg (${why}), expecting ID in Hex`,
  );
}

function parsed<T>(parse: () => T, say: (why: string) => string): T {
  try {
    return parse();
  } catch (error) {
    throw badArgs(say((error as Error).message));
  }
}

async function withErrorPrefix<T>(what: string, answer: Promise<T>): Promise<T> {
  try {
    return await answer;
  } catch (error) {
    throw new CliError(`${what} (${(error as Error).message})`, Exit.ERROR, error);
  }
}

/** Gives any failure of a lease call the bad-connection exit code, as etcdctl does. */
async function withConnectionExit<T>(answer: Promise<T>): Promise<T> {
  try {
    return await answer;
  } catch (error) {
    throw new CliError((error as Error).message, Exit.BAD_CONNECTION, error);
  }
}
