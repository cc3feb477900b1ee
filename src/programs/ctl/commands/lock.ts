/** The `lock` command, which holds a distributed lock, optionally while a program runs (CT-27). */
import type { Lock, Session } from "#client";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { badArgs, CliError } from "#cli";
import { printRange } from "../print/kv.ts";
import { type LockDeadline, watchDeadline } from "./lock-deadline.ts";
import { runJob } from "./lock-job.ts";

export const lock: Command = {
  usage: "<lockname> [exec-command arg1 arg2 ...]",
  description:
    "Acquires the lock and holds it until interrupted, or until the command exits; the\n" +
    "command's exit code is passed on. The command gets the lock's key and revision in\n" +
    "ETCD_LOCK_KEY and ETCD_LOCK_REV. If the cluster is unreachable, the command and all its\n" +
    "descendants get SIGKILL just before the lock can expire, and SIGTERM a quarter of --ttl\n" +
    "(at most 5 s) before that. If the lock is deleted, they get SIGTERM at once.\n" +
    "SIGINT, SIGTERM, SIGHUP and SIGQUIT are passed on to all of them, and the lock is held\n" +
    "until all have ended; those that outlive the command by 5 s are killed. The exit code is\n" +
    "then never 0. Other signals go to the command. A normal exit kills nothing. For a job that\n" +
    "must also end if this process is killed, use `holdfast guard run --lock`.",
  examples: [
    { line: "etcdctl lock nightly", says: "hold the lock until Ctrl-C" },
    { line: "etcdctl lock nightly -- ./backup.sh --full", says: "run one backup at a time" },
    {
      line: "etcdctl lock nightly --ttl=60 ./report.sh",
      says: "keep the job running through an outage of up to 45 s",
    },
  ],
  flags: [
    {
      name: "ttl",
      kind: "int",
      initial: "10",
      help: "session TTL in seconds; a disconnected holder loses the lock after it",
    },
  ],
  run: async (context, args, flags) => {
    const [name, ...command] = args;
    if (name === undefined) {
      throw badArgs("lock takes a lock name argument and an optional command to execute");
    }
    const client = await context.client();
    const ttlSeconds = Math.max(flags.count("ttl"), 1);
    const session = await client.session({ ttlSeconds, timeoutMs: context.timeoutMs });
    const interrupt = new AbortController();
    context.io.onInterrupt(() => interrupt.abort());
    try {
      const held = await client.lock(name, session, { signal: interrupt.signal });
      if (command.length === 0) return await hold(context, held, interrupt.signal);
      const deadline = watchDeadline(session, ttlSeconds * 1000, held.lost);
      await runHolding(context, held, command, deadline).finally(() => deadline[Symbol.dispose]());
    } finally {
      await end(session, context);
    }
  },
};

async function runHolding(
  context: Context,
  held: Lock,
  command: readonly string[],
  deadline: LockDeadline,
): Promise<void> {
  const env = { ETCD_LOCK_KEY: held.key.toString("utf8"), ETCD_LOCK_REV: String(held.revision) };
  const { exitCode, error } = await runJob(context.io, command, env, deadline);
  if (deadline.stop.aborted) throw new CliError("session expired");
  await held.unlock();
  if (error !== undefined) throw new CliError(error, exitCode);
}

async function hold(context: Context, held: Lock, interrupt: AbortSignal): Promise<void> {
  const client = await context.client();
  const answer = await client.kv.get(held.key, { timeoutMs: context.timeoutMs });
  if (answer.kvs.length === 0) throw new CliError("lock lost on init");
  context.print(printRange(answer, context));
  await firstOf(interrupt, held.lost);
  if (held.lost.aborted) throw new CliError("session expired");
  await held.unlock();
}

/** Resolves when any of the signals is aborted. */
export async function firstOf(...signals: readonly AbortSignal[]): Promise<void> {
  const any = AbortSignal.any([...signals]);
  if (any.aborted) return;
  await new Promise((resolve) => any.addEventListener("abort", resolve));
}

/** Revokes the session's lease. If that fails, the lease expires on its own. */
export async function end(session: Session, { timeoutMs }: Context): Promise<void> {
  if (session.lost.aborted) return;
  await session.close({ timeoutMs }).catch(() => undefined);
}
