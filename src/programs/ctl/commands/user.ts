/** `user add`, `delete`, `get`, `list`, `passwd`, `grant-role` and `revoke-role` (CT-23). */
import { AUTH } from "#auth-methods";
import { askNewPassword, emptyPassword } from "../auth/new-password.ts";
import { printDone, printRole, printUser, printUsers } from "../auth/print.ts";
import { badArgs, type FlagSpec, switchFlag, textFlag, warnOfCarriageReturn } from "#cli";
import type { Command } from "../command.ts";

const INTERACTIVE: FlagSpec = {
  name: "interactive",
  kind: "bool",
  initial: "true",
  help: "prompt for the password; with =false, read one line from stdin",
};

export const userAdd: Command = {
  usage: "<user name or user:password> [options]",
  examples: [
    { line: "etcdctl user add alice", says: "add a user and prompt for the password" },
    {
      line: "etcdctl user add web --no-password",
      says: "add a user that authenticates only by certificate",
    },
  ],
  flags: [
    INTERACTIVE,
    textFlag("new-user-password", "", "password of the new user"),
    switchFlag("no-password", "create the user without a password, for certificate authentication"),
  ],
  run: async (context, args, flags) => {
    const given = exactly(args, 1, "user add command requires user name as its argument")[0] ?? "";
    const noPassword = flags.on("no-password");
    const said = flags.text("new-user-password");
    const colon = noPassword || said !== "" ? -1 : given.indexOf(":");
    const name = colon === -1 ? given : given.slice(0, colon);
    if (colon === 0) throw badArgs("empty user name is not allowed");
    let password = colon === -1 ? said : given.slice(colon + 1);
    if (!noPassword && colon === -1 && said === "") {
      password = await askNewPassword(context.io, name, flags.on("interactive"));
    }
    if (!noPassword && password === "") throw emptyPassword(`after "${name}:"`);
    if (noPassword && said !== "") {
      context.err("Warning: --new-user-password is ignored because of --no-password\n");
    }
    if (!noPassword) warnOfCarriageReturn(password, context.io);
    const client = await context.client();
    const { timeoutMs } = context;
    const request = { name, password, noPassword };
    const answer = await client.unary(AUTH.userAdd, request, { timeoutMs });
    context.print(printDone(answer, `User ${name} created\n`, context));
  },
};

export const userDelete: Command = {
  usage: "<user name>",
  examples: [{ line: "etcdctl user delete alice", says: "delete a user; its roles remain" }],
  flags: [],
  run: async (context, args) => {
    const [name] = exactly(args, 1, "user delete command requires user name as its argument");
    const client = await context.client();
    const { timeoutMs } = context;
    const answer = await client.unary(AUTH.userDelete, { name }, { timeoutMs });
    context.print(printDone(answer, `User ${name} deleted\n`, context));
  },
};

export const userGet: Command = {
  usage: "<user name> [options]",
  examples: [
    { line: "etcdctl user get alice --detail", says: "print a user's roles and their permissions" },
  ],
  flags: [switchFlag("detail", "show the permissions of its roles")],
  run: async (context, args, flags) => {
    const [name] = exactly(args, 1, "user get command requires user name as its argument");
    const client = await context.client();
    const { timeoutMs } = context;
    const answer = await client.unary(AUTH.userGet, { name }, { timeoutMs });
    if (!flags.on("detail")) return context.print(printUser(name, answer));
    context.out(`User: ${name}\n`);
    for (const role of answer.names) {
      context.out("\n");
      const found = await client.unary(AUTH.roleGet, { name: role }, { timeoutMs });
      context.print(printRole(role, found, context));
    }
  },
};

export const userList: Command = {
  usage: "",
  examples: [{ line: "etcdctl user list", says: "print all user names" }],
  flags: [],
  run: async (context, args) => {
    exactly(args, 0, "user list command requires no arguments");
    const client = await context.client();
    const { timeoutMs } = context;
    context.print(printUsers(await client.unary(AUTH.userList, {}, { timeoutMs })));
  },
};

export const userPasswd: Command = {
  usage: "<user name> [options]",
  examples: [{ line: "etcdctl user passwd alice", says: "prompt for a new password" }],
  flags: [INTERACTIVE],
  run: async (context, args, flags) => {
    const [name] = exactly(args, 1, "user passwd command requires user name as its argument");
    const password = await askNewPassword(context.io, name, flags.on("interactive"));
    const client = await context.client();
    const { timeoutMs } = context;
    const answer = await client.unary(AUTH.userPassword, { name, password }, { timeoutMs });
    context.print(printDone(answer, "Password updated\n", context));
  },
};

export const userGrantRole: Command = {
  usage: "<user name> <role name>",
  examples: [
    {
      line: "etcdctl user grant-role alice readers",
      says: "give alice the permissions of the role readers",
    },
  ],
  flags: [],
  run: async (context, args) => {
    const need = "user grant command requires user name and role name as its argument";
    const [user, role] = exactly(args, 2, need);
    const client = await context.client();
    const { timeoutMs } = context;
    const answer = await client.unary(AUTH.userGrant, { user, role }, { timeoutMs });
    context.print(printDone(answer, `Role ${role} is granted to user ${user}\n`, context));
  },
};

export const userRevokeRole: Command = {
  usage: "<user name> <role name>",
  examples: [
    {
      line: "etcdctl user revoke-role alice readers",
      says: "revoke a role from a user; the role remains",
    },
  ],
  flags: [],
  run: async (context, args) => {
    const need = "user revoke-role requires user name and role name as its argument";
    const [user, role] = exactly(args, 2, need);
    const client = await context.client();
    const { timeoutMs } = context;
    const answer = await client.unary(AUTH.userRevoke, { user, role }, { timeoutMs });
    context.print(printDone(answer, `Role ${role} is revoked from user ${user}\n`, context));
  },
};

/**
 * Checks that there are exactly `count` arguments, and returns the first two. Otherwise throws
 * CliError with the message `need`.
 */
export function exactly(args: readonly string[], count: number, need: string): [string, string] {
  if (args.length !== count) throw badArgs(need);
  return [args[0] ?? "", args[1] ?? ""];
}
