/**
 * `node apply-users.ts DIRECTORY`: turns authentication on, and makes the users match DIRECTORY:
 *
 *     users.json      the users besides root, as {"NAME": ["PREFIX", ...]}
 *     NAME-password   for root and for each of them
 *     token.key       the Ed25519 key with which the members sign tokens
 *
 * It runs `holdfast ctl`, which the ETCDCTL_* variables point to a member. It changes only what
 * differs, since setting a password makes clients log in again. Every pod runs it, so a command
 * can fail because another pod was faster: the caller then runs it again.
 */
import { spawnSync } from "node:child_process";
import { sign } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** A password is missing or malformed. Authentication is on, and all else was applied. */
const EXIT_BAD_PASSWORD = 3;
/** A command failed, and authentication is on. */
const EXIT_INCOMPLETE = 4;
const READWRITE = 2;
/** A user belongs to the chart if there is a role with this prefix and the user's name. */
const ROLE_PREFIX = "chart:";
const PASSWORD_BYTES_MAX = 72;
const TOKEN_TTL_SECONDS = 600;

type Variables = Readonly<Record<string, string>>;

interface Output {
  readonly enabled?: boolean;
  readonly authRevision?: number;
  readonly users?: string[];
  readonly roles?: string[];
  readonly perm?: {
    readonly key: string;
    readonly range_end?: string;
    readonly permType?: number;
  }[];
}

/** The files are wrong, so running again does not help. */
class InputError extends Error {}

const directory = process.argv[2] ?? ".";

function log(line: string): void {
  process.stderr.write(`${line}\n`);
}

function read(name: string): string {
  return readFileSync(join(directory, name), "utf8");
}

/** Acts as root without a password, so that root's password can change, or be unknown after a restore. */
function rootToken(): string {
  // Such a token ends at any change to users or roles, so each call needs a new one.
  const { authRevision: revision } = JSON.parse(outputOf(tryCtl(["auth", "status"], {}))) as Output;
  const exp = Math.floor(Date.now() / 1000) + TOKEN_TTL_SECONDS;
  const content = [{ alg: "EdDSA" }, { username: "root", revision, exp }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
    .join(".");
  return `${content}.${sign(null, Buffer.from(content), read("token.key")).toString("base64url")}`;
}

/** Credentials go into variables and stdin, because anyone on the node can read arguments. */
function tryCtl(args: string[], credentials: Variables, input = "") {
  const env = { ...process.env, ...credentials };
  const result = spawnSync("holdfast", ["ctl", "-w", "json", ...args], { env, input });
  if (result.error !== undefined) throw result.error;
  const problem = `"ctl ${args.join(" ")}" failed: ${String(result.stderr).trim()}`;
  return { isOk: result.status === 0, stdout: String(result.stdout), problem };
}

function outputOf({ isOk, stdout, problem }: ReturnType<typeof tryCtl>): string {
  if (!isOk) throw new Error(problem);
  return stdout;
}

function ctl(args: string[], input = ""): string {
  return outputOf(tryCtl(args, { ETCDCTL_AUTH_JWT_TOKEN: rootToken() }, input));
}

function query(...args: string[]): Output {
  return JSON.parse(ctl(args)) as Output;
}

function change(args: string[], input = ""): void {
  ctl(args, input);
  log(`ctl ${args.join(" ")}`);
}

function passwordOf(user: string): string {
  const key = `${user}-password`;
  const refuse = (fault: string): never => {
    throw new InputError(`the key ${key} of the Secret with the passwords ${fault}`);
  };
  if (!existsSync(join(directory, key))) refuse("is missing; add it");
  const password = read(key);
  if (password === "" || Buffer.byteLength(password) > PASSWORD_BYTES_MAX) {
    refuse(`must have 1 to ${PASSWORD_BYTES_MAX} bytes`);
  }
  if (password !== password.trim() || /[\p{Cc}\ufffd]/u.test(password)) {
    refuse("must be one line of UTF-8, with no newline or space at its ends; use printf, not echo");
  }
  return password;
}

function canLogIn(user: string, password: string): boolean {
  const credentials = { ETCDCTL_USER: user, ETCDCTL_PASSWORD: password };
  const { isOk, problem } = tryCtl(["user", "get", user], credentials);
  if (isOk || problem.includes("authentication failed")) return isOk;
  throw new Error(problem);
}

function setPassword(user: string, password: string): void {
  if (canLogIn(user, password)) return;
  change(["user", "passwd", user, "--interactive=false"], password);
  if (canLogIn(user, password)) return;
  log(
    `warning: ${user} cannot log in with the password; a user that was added with --no-password ` +
      "keeps logging in by certificate only",
  );
}

function grantRole(user: string, role: string): void {
  if (!query("user", "get", user).roles?.includes(role)) change(["user", "grant-role", user, role]);
}

/** Permissions on single keys or other ranges are not the chart's, and stay. */
function setPrefixes(role: string, prefixes: readonly string[]): void {
  const { perm = [] } = query("role", "get", role);
  const granted = new Map<string, number | undefined>();
  for (const { key, range_end: end, permType } of perm) {
    const prefix = Buffer.from(key, "base64").toString();
    // No byte of UTF-8 is 0xff, so the last one can always be raised.
    const prefixEnd = Buffer.from(prefix).map(
      (byte, at, all) => byte + Number(at === all.length - 1),
    );
    const isPrefix = Buffer.from(prefixEnd).toString("base64") === end;
    if (isPrefix && !prefix.includes("\0")) granted.set(prefix, permType);
  }
  for (const prefix of prefixes.filter((each) => granted.get(each) !== READWRITE)) {
    change(["role", "grant-permission", "--prefix", "--", role, "readwrite", prefix]);
  }
  for (const prefix of [...granted.keys()].filter((each) => !prefixes.includes(each))) {
    change(["role", "revoke-permission", "--prefix", "--", role, prefix]);
  }
}

function applyUsers(isEnabled: boolean): void {
  const wanted = new Map(
    Object.entries(JSON.parse(read("users.json")) as Record<string, string[]>),
  );
  const { users = [] } = query("user", "list");
  const add = (user: string): void =>
    change(["user", "add", user, "--interactive=false"], passwordOf(user));
  // This comes first, to end the time in which anyone may write.
  if (!isEnabled) {
    if (!users.includes("root")) add("root");
    grantRole("root", "root");
    change(["auth", "enable"]);
  }
  // A bad password must not hold back the other users, least of all the removal of one.
  const faults: string[] = [];
  const despiteBadPassword = (apply: () => void): void => {
    try {
      apply();
    } catch (error) {
      if (!(error instanceof InputError)) throw error;
      faults.push(error.message);
    }
  };
  despiteBadPassword(() => setPassword("root", passwordOf("root")));

  const { roles = [] } = query("role", "list");
  for (const [user, prefixes] of wanted) {
    const role = ROLE_PREFIX + user;
    if (!roles.includes(role)) change(["role", "add", role]);
    setPrefixes(role, prefixes);
    despiteBadPassword(() => {
      if (users.includes(user)) setPassword(user, passwordOf(user));
      else add(user);
      grantRole(user, role);
    });
  }
  for (const role of roles.filter((each) => each.startsWith(ROLE_PREFIX))) {
    const user = role.slice(ROLE_PREFIX.length);
    if (wanted.has(user)) continue;
    if (users.includes(user)) change(["user", "delete", user]);
    change(["role", "delete", role]);
  }
  if (faults.length > 0) throw new InputError(faults.join("\n"));
}

let isEnabled = false;
try {
  isEnabled = query("auth", "status").enabled === true;
  applyUsers(isEnabled);
  log("authentication is on, and the users are up to date");
} catch (error) {
  log(`the users are not up to date: ${(error as Error).message}`);
  if (!isEnabled) process.exitCode = 1;
  else process.exitCode = error instanceof InputError ? EXIT_BAD_PASSWORD : EXIT_INCOMPLETE;
}
