/** `auth enable`, `disable` and `status` (CT-22). */
import { isRefusal } from "#client";
import { AUTH } from "#auth-methods";
import { printStatus } from "../auth/print.ts";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { badArgs } from "#cli";

function plain(what: string, says: string, run: (context: Context) => Promise<void>): Command {
  return {
    usage: "",
    examples: [{ line: `etcdctl auth ${what}`, says }],
    flags: [],
    run: async (context, args) => {
      if (args.length === 0) return await run(context);
      throw badArgs(`auth ${what} command does not accept any arguments`);
    },
  };
}

export const authEnable = plain("enable", "require clients to authenticate", async (context) => {
  const client = await context.client();
  const { timeoutMs } = context;
  try {
    await client.unary(AUTH.enable, {}, { timeoutMs });
  } catch (error) {
    if (!isRefusal(error, "RootRoleNotExist")) throw error;
    // The root user exists but lacks the root role, so create and grant it.
    await client.unary(AUTH.roleAdd, { name: "root" }, { timeoutMs });
    await client.unary(AUTH.userGrant, { user: "root", role: "root" }, { timeoutMs });
    await client.unary(AUTH.enable, {}, { timeoutMs });
  }
  context.out("Authentication Enabled\n");
});

export const authDisable = plain(
  "disable",
  "allow all requests without authentication",
  async (context) => {
    const client = await context.client();
    await client.unary(AUTH.disable, {}, { timeoutMs: context.timeoutMs });
    context.out("Authentication Disabled\n");
  },
);

export const authStatus = plain(
  "status",
  "print whether authentication is enabled",
  async (context) => {
    const client = await context.client();
    context.print(
      printStatus(await client.unary(AUTH.status, {}, { timeoutMs: context.timeoutMs })),
    );
  },
);
