/** Calls to the gRPC methods that etcd does not have. */
import { CliError, Exit } from "#cli";
import { ClientError, type UnaryMethod } from "#client";
import { Code } from "#errors";
import type { Context } from "./context.ts";

/** Calls a Holdfast-only method. If no endpoint has it, throws CliError with the text `lacking`. */
export async function callExtension<Q, R>(
  context: Context,
  method: UnaryMethod<Q, R>,
  request: Q,
  lacking: string,
): Promise<R> {
  const client = await context.client();
  // The first attempt (`undefined`) lets the client pick an endpoint, because the client avoids
  // endpoints that are down. After that, try each endpoint in turn.
  let failure: ClientError | undefined;
  for (const endpoint of [undefined, ...client.endpoints]) {
    try {
      const options = { endpoint, timeoutMs: context.timeoutMs, failFast: endpoint !== undefined };
      return await client.unary(method, request, options);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (error.code === Code.UNIMPLEMENTED) continue;
      if (endpoint === undefined || !error.isUnprocessed) throw error;
      failure = error;
    }
  }
  throw failure ?? new CliError(lacking, Exit.BAD_FEATURE);
}
