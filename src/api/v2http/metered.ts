/** Counts a request to /v2/keys and its response in the member's load. */
import type { Key } from "#base";
import { Code } from "#errors";
import type { CallMeter, HttpChannel, HttpResponse } from "#io";
import type { MemberMemory } from "#member";

type Memory = Pick<MemberMemory, "allocates"> | undefined;

/**
 * Returns the key that a request's load is counted under. A recursive request gets a trailing
 * slash, so that it is counted under the requested directory instead of its parent.
 */
export function meteredKeyOf({ key, recursive }: { key: Key; recursive: boolean }): Key {
  return recursive && key !== "/" ? `${key}/` : key;
}

/** Reports the response's bytes, and ends the metering when the last of them is written. */
export function meteredResponse(
  response: HttpResponse,
  meter: CallMeter,
  memory: Memory,
): HttpResponse {
  const sent = (text: string | Buffer): void => {
    const bytes = Buffer.byteLength(text);
    meter.sent(bytes);
    // The text, and the copy that waits for the client.
    memory?.allocates(2 * bytes);
  };
  const { stream, body, status } = response;
  if (stream !== undefined) {
    return { ...response, stream: (channel) => stream(meteredChannel(channel, meter, sent)) };
  }
  sent(body);
  // A missing key or a failed comparison is not counted as a failure, as in the v3 API.
  meter.ended(status < 400 || status === 404 || status === 412 ? Code.OK : Code.UNKNOWN);
  return response;
}

function meteredChannel(
  channel: HttpChannel,
  meter: CallMeter,
  sent: (text: string) => void,
): HttpChannel {
  const metered: HttpChannel = {
    onDrain: undefined,
    onClose: undefined,
    onMessage: undefined,
    write: (text) => {
      sent(text);
      return channel.write(text);
    },
    pause: () => channel.pause(),
    resume: () => channel.resume(),
    end: () => {
      meter.ended(Code.OK);
      channel.end();
    },
    abort: () => {
      meter.ended(Code.UNKNOWN);
      channel.abort();
    },
  };
  channel.onDrain = () => metered.onDrain?.();
  channel.onClose = () => {
    meter.ended(Code.CANCELLED);
    metered.onClose?.();
  };
  return metered;
}
