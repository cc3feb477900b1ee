/** Calls to the gRPC methods that etcd and older releases do not have. */
import { CliError, Exit } from "#cli";
import { ClientError, type UnaryMethod } from "#client";
import { Code } from "#errors";
import type { Context } from "./context.ts";

/** Throws a CliError with the text `lacking` if the endpoint does not have the method. */
export async function callExtension<Q, R>(
  context: Context,
  method: UnaryMethod<Q, R>,
  request: Q,
  lacking: string,
): Promise<R> {
  const client = await context.client();
  try {
    return await client.unary(method, request, { timeoutMs: context.timeoutMs });
  } catch (error) {
    if (!(error instanceof ClientError) || error.code !== Code.UNIMPLEMENTED) throw error;
    throw new CliError(lacking, Exit.BAD_FEATURE);
  }
}
