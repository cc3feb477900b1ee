/**
 * Gives each call of a client a meter. The lock and election services call KV and Watch through the
 * unmetered table, so their calls count once.
 */
import type { Method, MethodTable, ServerStream } from "#grpc";
import type { ClientLoad } from "./client-load.ts";
import { Meter } from "./meter.ts";

/** Methods that wait for another client, or for as long as theirs likes. Their time is no load. */
const UNTIMED: ReadonlySet<string> = new Set([
  "/v3lockpb.Lock/Lock",
  "/v3electionpb.Election/Campaign",
  "/v3electionpb.Election/Observe",
  "/grpc.health.v1.Health/Watch",
  "/etcdserverpb.Maintenance/Snapshot",
]);

export function meteredMethods(methods: MethodTable, load: ClientLoad): MethodTable {
  const metered = (path: string, method: Method): Method => {
    if (method.kind !== "stream") {
      const { handle } = method;
      const isTimed = !UNTIMED.has(path);
      return {
        ...method,
        handle: (call, request) => {
          const meter = new Meter(load, call, isTimed);
          call.meter = meter;
          meter.received(request.length);
          handle(call, request);
        },
      };
    }
    return {
      ...method,
      handle: (call: ServerStream) => {
        const meter = new Meter(load, call, false);
        call.meter = meter;
        method.handle(call);
        const { onMessage } = call;
        if (onMessage === undefined) return;
        call.onMessage = (message) => {
          meter.received(message.length);
          onMessage(message);
        };
      },
    };
  };
  return new Map(Array.from(methods, ([path, method]) => [path, metered(path, method)]));
}
