/**
 * Attaches a load meter to each client call. The lock and election services make their internal KV
 * and Watch calls through the unmetered method table, so that work is not counted twice.
 */
import type { ServerStream } from "#grpc";
import type { ServedMethod, ServedMethods } from "#rpc";
import type { ClientLoad } from "./client-load.ts";
import { Meter } from "./meter.ts";

export function meteredMethods(methods: ServedMethods, load: ClientLoad): ServedMethods {
  const metered = (method: ServedMethod): ServedMethod => {
    if (method.kind !== "stream") {
      const { handle } = method;
      const isTimed = method.policy.duration === "short";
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
  return new Map(Array.from(methods, ([path, method]) => [path, metered(method)]));
}
