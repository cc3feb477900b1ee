/**
 * Runs a program of ../programs/, which takes its settings from the environment. It reads lines
 * of `ID WORD...` and runs them concurrently. For each it prints any number of `ID data TEXT`,
 * and then `ID done` or `ID error TEXT`.
 */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { cleanEnv } from "../../../test/support/harness/process.ts";
import type { Lab } from "../lab.ts";
import { type Access, DEADLINE_MS } from "./client.ts";

export const PROGRAMS = join(import.meta.dirname, "../programs");

type OnData = (text: string) => void;
export type Send = (words: readonly (string | number)[], onData?: OnData) => Promise<void>;

export function startProgram(lab: Lab, access: Access, command: readonly string[]): Send {
  const { urls, tls, login, token = "" } = access;
  const env = cleanEnv({
    ENDPOINTS: urls.join(),
    DEADLINE_MS: String(DEADLINE_MS),
    CA_FILE: tls?.caFile ?? "",
    CERT_FILE: tls?.certFile ?? "",
    KEY_FILE: tls?.keyFile ?? "",
    LOGIN: login === undefined ? "" : `${login.name}:${login.password}`,
    LOGIN_TOKEN: token,
  });
  const child = spawn(command[0]!, command.slice(1), { env });
  lab.after(() => child.kill("SIGKILL"));
  const open = new Map<number, PromiseWithResolvers<void> & { onData: OnData | undefined }>();
  let lastId = 0;
  let exit: Error | undefined;
  const end = (reason: unknown): void => {
    exit ??= new Error(`the client's program ended: ${String(reason)}`);
    for (const { reject } of open.values()) reject(exit);
  };
  child.on("error", end).on("close", (code, signal) => end(signal ?? `exit code ${code}`));
  child.stdin.on("error", end);
  createInterface(child.stderr).on("line", (line) => lab.note(line));
  createInterface(child.stdout).on("line", (line) => {
    const [id, kind, ...words] = line.split(" ");
    const caller = open.get(Number(id));
    if (caller === undefined) return lab.note(line);
    if (kind === "data") return caller.onData?.(words.join(" "));
    open.delete(Number(id));
    if (kind === "done") caller.resolve();
    else caller.reject(new Error(words.join(" ")));
  });
  return (words, onData) => {
    if (exit !== undefined) return Promise.reject(exit);
    const caller = { ...Promise.withResolvers<void>(), onData };
    open.set(++lastId, caller);
    child.stdin.write(`${lastId} ${words.join(" ")}\n`);
    return caller.promise;
  };
}
