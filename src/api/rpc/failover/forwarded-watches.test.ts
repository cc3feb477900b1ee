import assert from "node:assert/strict";
import { test } from "node:test";
import type { WatchCreateRequest } from "#wire";
import { ForwardedWatches, type WatchRemote } from "./forwarded-watches.ts";
import { decodeNote, encodeNote } from "./protocol.ts";

function watchFrom(watchId: number, startRevision: number): WatchCreateRequest {
  const options = { progressNotify: false, filters: [], prevKv: false, fragment: false };
  return { key: "k", rangeEnd: "", watchId, startRevision, ...options };
}

function forward(...watches: WatchCreateRequest[]) {
  const sent: Buffer[] = [];
  const yes = (): boolean => true;
  const remote: WatchRemote = {
    ...{ onEnd: undefined, onMessage: undefined, queuedBytes: 0 },
    ...{ cancel: yes, pauseMessages: yes, resumeMessages: yes },
    send: (message) => sent.push(Buffer.from(message)) > 0,
  };
  const sink = {
    ...{ created: yes, events: yes, progress: yes, refused: yes, canceled: yes },
    ...{ allowed: yes, lost: yes, watcherOf: () => ({ username: "", authRevision: 0 }) },
  };
  const stream = new ForwardedWatches(remote, sink, yes);
  stream.resume({ watches, nextId: watches.length, sentRevision: 5, awaitsProgress: false });
  sent.length = 0;
  return { stream, remote, sent };
}

test("ForwardedWatches: a new watch after a later revision from elsewhere → the peer is told that first", () => {
  const { stream, sent } = forward();
  stream.create(watchFrom(0, 0), 9);
  assert.deepEqual(
    sent.map((message) => decodeNote(message)?.stream?.sentRevision),
    [9, undefined],
  );
});

test("ForwardedWatches: a cursor from a peer that has only some of the watches → skips no events", () => {
  const { stream, remote } = forward(watchFrom(0, 6), watchFrom(1, 3));
  remote.onMessage?.(encodeNote({ cursor: { watchCount: 1, nextRevision: 9 } }));
  assert.equal(stream.nextRevision, 3);
  remote.onMessage?.(encodeNote({ cursor: { watchCount: 2, nextRevision: 9 } }));
  assert.equal(stream.nextRevision, 9);
});
