/**
 * How `holdfast disaster` talks to a running agent or member: one request line and one line of JSON
 * in reply, on a unix socket in the data directory. The socket needs no authentication, because
 * whoever can open it could also recover the files directly.
 */
import { randomInt } from "node:crypto";
import { chmodSync, closeSync, constants, existsSync, fstatSync, openSync, rmSync } from "node:fs";
import { rm } from "node:fs/promises";
import { connect, createServer, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { entryName } from "#datadir";
import { errorText } from "#base";
import { IS_LINUX, withSocketPath } from "#host";
import type { BackupSide, DisasterCheck, DisasterPlan, Hosts } from "#recovery";

/** The agent's default --data-dir. */
export const AGENT_DATA_DIRECTORY = "/var/lib/holdfast";

/** Linux's flag for a descriptor that only names a file. */
const O_PATH = 0o10000000;
const SOCKET = entryName("agentSocket");
const BUSY: DisasterCheck = { text: "", refusal: "a recovery is already running" };
const OUTDATED: DisasterCheck = {
  text: "",
  refusal: "what was shown is no longer current, and nothing was changed; run the command again",
};

/** What the command needs to prepare a restore, and to say what it discards. */
export interface RestoreSite {
  readonly hosts: Hosts;
  readonly backups: readonly BackupSide[];
  /** The server's --backup-location, which may be empty, and how it reaches a bucket. */
  readonly location: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly allowsInstanceMetadata: boolean;
}

export interface AgentHandlers {
  check(): Promise<DisasterCheck>;
  checkRestore(): Promise<DisasterCheck & { readonly site: RestoreSite }>;
  /**
   * Performs the recovery, or the restore of the draft with the ID `draftId`. Resolves with the
   * summary text once the cluster serves requests.
   */
  carryOut(plan: DisasterPlan, draftId: string): Promise<string>;
}

export interface AgentReply extends Pick<DisasterCheck, "refusal" | "text"> {
  readonly site?: RestoreSite;
  /** The proposed action. Sending its `id` back confirms exactly the plan shown. */
  readonly offer?: Pick<DisasterPlan, "isContested" | "kind"> & { readonly id: number };
}

/** Listens on the socket in `directory`. The caller must hold the directory's lock. */
export async function serveAgentSocket(
  directory: string,
  handlers: AgentHandlers,
): Promise<{ close(): void }> {
  let isRecovering = false;
  let offered: { readonly id: number; readonly plan: DisasterPlan } | undefined;
  const answer = async (request: string): Promise<AgentReply> => {
    const [verb, id, draftId = "", newestRevision] = request.split(" ");
    if (!/^[0-9a-f]*$/.test(draftId)) throw new Error("the request names no restored data");
    const isRestore = verb === "restore" || draftId !== "";
    if (isRecovering) return BUSY;
    const { plan, ...reply } = await (isRestore ? handlers.checkRestore() : handlers.check());
    if (isRecovering) return BUSY;
    if (plan === undefined) return reply;
    if (verb !== "recover") {
      // Use a random ID. A command that is waiting at its prompt may still confirm an offer from an
      // earlier socket or process, and that ID must not match this offer.
      offered = { id: randomInt(2 ** 47), plan };
      return {
        ...reply,
        offer: { id: offered.id, kind: plan.kind, isContested: plan.isContested },
      };
    }
    if (offered?.id !== Number(id) || offered.plan.kind !== plan.kind) return OUTDATED;
    // Empty hosts may have created a cluster while the operator was reading.
    if (isRestore && plan.replaces.length > offered.plan.replaces.length) return OUTDATED;
    isRecovering = true;
    try {
      const revisions = [offered.plan.revisionSeen, plan.revisionSeen, Number(newestRevision ?? 0)];
      const agreed = { ...offered.plan, revisionSeen: Math.max(...revisions) };
      return { text: await handlers.carryOut(agreed, draftId) };
    } finally {
      isRecovering = false;
      // The command may have been interrupted meanwhile.
      const draft = `${directory}/${entryName("restoreDraft", draftId)}`;
      if (isRestore) await rm(draft, { recursive: true, force: true });
    }
  };
  const server = createServer((socket) => {
    socket.on("error", () => socket.destroy());
    socket.once("data", (line) => {
      void answer(line.toString().trim())
        .catch(refusalOf)
        .then((reply) => socket.end(`${JSON.stringify(reply)}\n`));
    });
  });
  const remove = (): void => rmSync(`${directory}/${SOCKET}`, { force: true });
  remove();
  await withSocketPath(
    directory,
    SOCKET,
    (path) => new Promise<void>((done, fail) => server.on("error", fail).listen(path, done)),
  );
  chmodSync(`${directory}/${SOCKET}`, 0o600);
  return {
    close: () => {
      server.close();
      remove();
    },
  };
}

function refusalOf(error: unknown): DisasterCheck {
  return { text: "", refusal: errorText(error) };
}

/** Sends one request to the agent that runs on `directory`. Undefined if there is none. */
export async function askAgent(
  directory: string,
  request: "check" | "restore" | `recover ${string}`,
): Promise<AgentReply | undefined> {
  if (!existsSync(`${directory}/${SOCKET}`)) return undefined;
  const isRoot = IS_LINUX && process.geteuid?.() === 0;
  const socket = await (isRoot
    ? dialUnlessLink(`${directory}/${SOCKET}`)
    : withSocketPath(directory, SOCKET, dial));
  if (socket === undefined) return undefined;
  socket.write(`${request}\n`);
  const reply = await text(socket);
  if (reply === "") throw new Error("the host stopped before it answered; start it and try again");
  return JSON.parse(reply) as AgentReply;
}

/** The directory's owner must not make root connect to a socket that is closed to that user. */
async function dialUnlessLink(path: string): Promise<Socket | undefined> {
  const descriptor = openSync(path, O_PATH | constants.O_NOFOLLOW);
  try {
    const found = fstatSync(descriptor);
    if (found.isSymbolicLink() || found.nlink > 1) throw new Error(`${path} is a link; remove it`);
    return await dial(`/proc/self/fd/${descriptor}`);
  } finally {
    closeSync(descriptor);
  }
}

function dial(path: string): Promise<Socket | undefined> {
  return new Promise((done, fail) => {
    const socket = connect(path, () => done(socket));
    socket.once("error", (error: NodeJS.ErrnoException) =>
      error.code === "ECONNREFUSED" ? done(undefined) : fail(error),
    );
  });
}
