/** A client that sends requests from the whole schema. Its endpoints must validate requests. */
import type { ClientSide } from "./client-side.ts";
import { performed } from "./history.ts";
import { SchemaRequests } from "./schema-requests.ts";
import { OPEN_END } from "./specification.ts";

/** Probability that the next request grants a new lease. */
const GRANT_CHANCE = 0.04;
/** How long the client reads a watch. */
const WATCH_MS = 300;

export async function runSchemaClient(side: ClientSide, name: string): Promise<void> {
  let lease = "0";
  const requests = new SchemaRequests({
    prng: side.prng,
    revision: () => side.known,
    lease: () => lease,
    newValue: () => side.newValue(name),
  });
  for (await side.rest(); !side.isOver; await side.rest()) {
    if (side.prng.chance(GRANT_CHANCE)) {
      const grant = side.newLease();
      lease = grant.lease;
      await side.ask(name, { kind: "grant", ...grant });
      continue;
    }
    const request = requests.next();
    const outcome = await side.ask(name, request);
    if (outcome?.kind !== "ok") continue;
    const writes = performed(request, outcome.response).filter(([{ kind }]) => kind !== "range");
    const isOpenEnded = writes.some(([one]) => "rangeEnd" in one && one.rangeEnd === OPEN_END);
    // Such a revision can change one key twice, and a compaction must keep both events.
    if (isOpenEnded && writes.length > 1) await compactAndWatch(side, name, outcome.response);
  }
}

async function compactAndWatch(side: ClientSide, name: string, { revision }: { revision: number }) {
  await side.ask(name, { kind: "compact", revision });
  await side.world.sleep(WATCH_MS);
  const endpoint = side.pick(name);
  if (endpoint === undefined) return;
  const watch = side.recorder.watch(name, endpoint.name, {
    key: "y",
    rangeEnd: OPEN_END,
    startRevision: revision,
    wantsPrevious: side.prng.chance(0.5),
    wantsProgress: false,
    filter: "none",
  });
  const handle = endpoint.watch(watch.request, {
    created: (created) => void (watch.createdRevision ??= created),
    response: (response) => side.recorder.responded(watch, response),
    ended: () => undefined,
  });
  await side.world.sleep(WATCH_MS);
  handle.close();
}
