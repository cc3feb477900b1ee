/** The command line of `holdfast console`. */
import { randomBytes } from "node:crypto";
import { isLoopback } from "#base";
import { endpointsOf, openClient, readPem, readTextFile, tlsOf } from "#cli/open-client";
import {
  applyEnvironment,
  CliError,
  type CliIo,
  type Command,
  CONNECTION_FLAGS,
  FlagError,
  type Flags,
  pathFlag,
  type ProgramOptions,
  runCommand,
  switchFlag,
  textFlag,
} from "#cli";
import { type ConsoleOptions, isExposed, startConsole } from "./server.ts";
import type { Auth } from "./sessions.ts";

const TOKEN_LENGTH_MIN = 16;

export const CONSOLE: ProgramOptions & Command = {
  name: "holdfast console",
  summary: "Serves a web interface to a Holdfast or etcd cluster",
  usage: "[options]",
  arity: [0, 0],
  usageExitCode: 2,
  examples: [
    { line: "holdfast console", says: "browse the local cluster at http://127.0.0.1:2390" },
    {
      line: "holdfast console --endpoints 10.0.0.1:2379 --allow-writes",
      says: "also edit and delete keys",
    },
    {
      line:
        "holdfast console --listen 0.0.0.0:2390 --auth cluster " +
        "--listen-cert c.pem --listen-key k.pem",
      says: "serve a team, whose members log in as users of the cluster",
    },
  ],
  flags: [
    textFlag("listen", "127.0.0.1:2390", "host:port to serve the console on"),
    switchFlag("allow-writes", "allow changing keys and moving the leader"),
    textFlag(
      "auth",
      "",
      "none, token or cluster (default token; none on loopback without credentials)",
    ),
    pathFlag("access-token-file", "", "file with the access token (default a random token)"),
    { name: "allowed-hosts", kind: "list", initial: "", help: "DNS names of the console" },
    pathFlag("listen-cert", "", "certificate for serving the console over HTTPS"),
    pathFlag("listen-key", "", "private key for --listen-cert"),
    ...CONNECTION_FLAGS,
  ],
  run: ({ io }, _, flags) => serve(flags, io),
};

export function runConsole(words: readonly string[], io: CliIo): Promise<number> {
  return runCommand(CONSOLE, words, io);
}

async function serve(flags: Flags, io: CliIo): Promise<void> {
  applyEnvironment(flags, io.env, "ETCDCTL", CONNECTION_FLAGS);
  const options = await optionsOf(flags, io);
  const running = await startConsole(options).catch((error: NodeJS.ErrnoException) => {
    if (error.syscall !== "listen") throw error;
    const address = flags.text("listen");
    throw new CliError(`cannot listen on ${address} (${error.code}); choose another --listen`);
  });
  const { promise: interrupted, resolve } = Promise.withResolvers<unknown>();
  const stopListening = io.onInterrupt(resolve);
  io.stdout(`console: ${running.url} (${options.allowsWrites ? "writes allowed" : "read-only"})\n`);
  if (options.auth.mode === "token" && flags.text("access-token-file") === "") {
    io.stdout(`access token: ${options.auth.token}\n`);
  }
  if (!isLoopback(options.host) && options.tls === undefined) {
    io.stderr(
      "warning: logins and values are sent unencrypted; set --listen-cert and --listen-key\n",
    );
  }
  await interrupted;
  stopListening();
  await running.close();
}

async function optionsOf(flags: Flags, io: CliIo): Promise<ConsoleOptions> {
  const listen = flags.text("listen");
  const [, name, port] = /^(\[.+\]|[^:]*):(\d+)$/.exec(listen) ?? [];
  if (name === undefined || Number(port) > 65_535) {
    throw new FlagError(`--listen must be host:port, such as 127.0.0.1:2390, not "${listen}"`);
  }
  const host = name.replace(/^\[|\]$/g, "") || "0.0.0.0";
  const [cert, key] = [flags.text("listen-cert"), flags.text("listen-key")];
  if ((cert === "") !== (key === "")) {
    throw new FlagError("--listen-cert and --listen-key must be given together");
  }
  const allowedHosts = flags.list("allowed-hosts").map((one) => one.toLowerCase());
  const endpoints = await endpointsOf(flags, io);
  const auth = authOf(flags, isExposed(host, allowedHosts) || hasCredentials(flags, endpoints));
  const tls = tlsOf(flags, endpoints, auth.mode === "cluster" || undefined);
  return {
    host,
    port: Number(port),
    allowedHosts,
    allowsWrites: flags.on("allow-writes"),
    auth,
    tls: cert === "" ? undefined : { cert: readPem(cert), key: readPem(key) },
    clusterTls: tls,
    userName: flags.text("user").split(":")[0] || undefined,
    connect: (user) =>
      openClient(flags, io, {
        tls,
        userAgent: "holdfast-console",
        ...(user && { user, token: undefined }),
      }),
  };
}

/** Whether the console has rights that other users of this machine lack. */
function hasCredentials(flags: Flags, endpoints: readonly string[]): boolean {
  // The permissions of a socket's file may be all that protects its member.
  if (endpoints.some((endpoint) => /^\s*unixs?:/i.test(endpoint))) return true;
  const names = ["user", "auth-jwt-token", "cert", "cluster-secret-file"];
  return names.some((name) => flags.text(name) !== "");
}

function authOf(flags: Flags, needsLogin: boolean): Auth {
  const file = flags.text("access-token-file");
  const mode = flags.text("auth") || (needsLogin || file !== "" ? "token" : "none");
  if (mode === "token") {
    const token = file === "" ? randomBytes(24).toString("hex") : readTextFile(file).trim();
    if (token.length >= TOKEN_LENGTH_MIN) return { mode, token };
    throw new FlagError(`the token in ${file} must have at least ${TOKEN_LENGTH_MIN} characters`);
  }
  if (mode !== "none" && mode !== "cluster") {
    throw new FlagError(`--auth must be none, token or cluster, not "${mode}"`);
  }
  if (file !== "") throw new FlagError("--access-token-file needs --auth token");
  if (mode === "cluster" && flags.text("user") + flags.text("auth-jwt-token") !== "") {
    throw new FlagError(
      "with --auth cluster each user logs in; remove --user and --auth-jwt-token",
    );
  }
  return { mode };
}
