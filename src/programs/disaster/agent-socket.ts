/**
 * How `holdfast disaster` talks to a running agent: one JSON line each way, on a unix socket in the
 * data directory. Whoever can open it could also recover the files directly.
 */
import { chmodSync, existsSync, rmSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import type { DisasterCheck } from "#fleet";
import { errorText } from "#base";
import { withSocketPath } from "#host";

/** The agent's default --data-dir. */
export const AGENT_DATA_DIRECTORY = "/var/lib/holdfast";

const SOCKET = "agent.sock";

export interface AgentHandlers {
  check(): DisasterCheck;
  /** Runs the recovery. Resolves with the summary text once the recovered member serves. */
  recover(): Promise<string>;
}

/** The caller holds the directory's lock. */
export async function serveAgentSocket(
  directory: string,
  handlers: AgentHandlers,
): Promise<{ close(): void }> {
  let isRecovering = false;
  const answer = async (request: string): Promise<DisasterCheck> => {
    if (isRecovering) return { text: "", refusal: "a recovery is already running" };
    const check = handlers.check();
    if (request !== "recover" || check.refusal !== undefined) return check;
    isRecovering = true;
    try {
      return { text: await handlers.recover() };
    } finally {
      isRecovering = false;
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

/** Undefined if no agent runs on the directory. */
export async function askAgent(
  directory: string,
  request: "check" | "recover",
): Promise<DisasterCheck | undefined> {
  if (!existsSync(`${directory}/${SOCKET}`)) return undefined;
  const socket = await withSocketPath(directory, SOCKET, dial);
  if (socket === undefined) return undefined;
  socket.write(`${request}\n`);
  const reply = await text(socket);
  if (reply === "") throw new Error("the agent stopped before it answered; start it and try again");
  return JSON.parse(reply) as DisasterCheck;
}

function dial(path: string): Promise<Socket | undefined> {
  return new Promise((done, fail) => {
    const socket = connect(path, () => done(socket));
    socket.once("error", (error: NodeJS.ErrnoException) =>
      error.code === "ECONNREFUSED" ? done(undefined) : fail(error),
    );
  });
}
