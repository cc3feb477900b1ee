/** The table of API calls. */
import { withConnection } from "#cli";
import { readAccess, readIdentity } from "./access.ts";
import type { CallName, ResponseOf } from "./api.ts";
import { readChanges } from "./changes.ts";
import { countKeys, listKeys, measureUsage, readKey, searchKeys, waitForChange } from "./keys.ts";
import { readLeases } from "./leases.ts";
import { readLoad } from "./load.ts";
import { type RequestFields, RequestRefused } from "./request.ts";
import type { Auth, Connection, Sessions } from "./sessions.ts";
import { readGuards, readSubnets } from "./tables.ts";
import { makeUndo, previewUndo } from "./undo.ts";
import { deleteKeys, moveLeader, putKey, revertKey } from "./writes.ts";

export interface ConsoleCall extends Connection {
  readonly fields: RequestFields;
  /** Aborted when the browser goes away. */
  readonly signal: AbortSignal;
  readonly sessions: Sessions;
  readonly session: string;
  readonly auth: Auth;
  readonly allowsWrites: boolean;
}

type Handlers = {
  readonly [Name in Exclude<CallName, "login">]: (call: ConsoleCall) => Promise<ResponseOf<Name>>;
};

function ifWritable<T>(handle: (call: ConsoleCall) => Promise<T>) {
  return async (call: ConsoleCall): Promise<T> => {
    if (call.allowsWrites) return await handle(call);
    throw new RequestRefused("denied", "The console is read-only. Start it with --allow-writes.");
  };
}

function write(change: typeof putKey) {
  return ifWritable(({ client, fields }) => change(client, fields).then(() => ({})));
}

/**
 * Adds the console's endpoints to the commands that a response suggests. Without them, a pasted
 * command would go to whichever cluster runs on the user's own host.
 */
function advising<T>(handle: (call: ConsoleCall) => Promise<T>) {
  return async (call: ConsoleCall): Promise<T> =>
    withConnection(await handle(call), call.client.endpoints);
}

const HANDLERS: Handlers = {
  logout: ({ sessions, session }) => {
    sessions.logout(session);
    return Promise.resolve({});
  },
  session: async ({ auth, allowsWrites, monitor, userName }) => {
    // The refresh is not awaited: a member that does not respond must not delay the page.
    void monitor.refresh(10_000);
    return { auth: auth.mode, user: userName, allowsWrites, hasFleet: monitor.fleet !== undefined };
  },
  identity: ({ client, userName }) => readIdentity(client, userName),
  contact: async ({ monitor }) => ({ outage: await monitor.checkContact() }),
  cluster: advising(({ monitor }) => monitor.cluster()),
  events: async ({ monitor }) => {
    await monitor.refreshBriefly();
    const { sinceMs, timeline, failure } = monitor;
    const omitted = failure && `The console cannot observe the cluster now. ${failure.message}`;
    return { sinceMs, events: timeline.events, omitted };
  },
  fleet: advising(async ({ monitor }) => ({ fleet: await monitor.currentFleet() })),
  list: ({ client, fields }) => listKeys(client, fields),
  search: ({ client, fields }) => searchKeys(client, fields),
  count: ({ client, fields }) => countKeys(client, fields),
  wait: ({ client, fields, signal }) => waitForChange(client, fields, signal),
  changes: ({ client, monitor, fields, signal }) => readChanges(client, monitor, fields, signal),
  key: ({ client, fields }) => readKey(client, fields),
  usage: ({ client, fields }) => measureUsage(client, fields),
  load: ({ monitor, fields }) => readLoad((query) => monitor.load(query), fields),
  leases: ({ client, userName, fields }) => readLeases(client, userName, fields),
  access: ({ client, fields }) => readAccess(client, fields),
  guards: ({ client, fields }) => readGuards(client, fields),
  subnets: ({ client, fields }) => readSubnets(client, fields),
  put: write(putKey),
  revert: write(revertKey),
  delete: write(deleteKeys),
  undoPreview: ifWritable(({ client, fields, signal }) => previewUndo(client, fields, signal)),
  undo: ifWritable(({ client, fields, signal }) => makeUndo(client, fields, signal)),
  moveLeader: write(moveLeader),
};

export function dispatch(name: string, call: ConsoleCall): Promise<object> {
  if (!Object.hasOwn(HANDLERS, name))
    throw new RequestRefused("invalid", "There is no such API call.");
  return HANDLERS[name as keyof Handlers](call);
}
