/** Mutants in locks and elections: a delayed call deletes the key of a later call. */
import type { Mutant, Trial } from "./mutant.ts";

const QUEUE = "src/api/rpc/wait-queue.ts";
const PAUSES: Trial = { kind: "simulate", hasLocks: true, members: 3, faults: ["pause"] };

export const LOCKS: readonly Mutant[] = [
  {
    name: "lock-waiter-deletes-adopted-key",
    story:
      "etcd 3.7, Holdfast 0.2: a member woke from a pause and deleted the key of a waiter that had since taken the lock elsewhere.",
    patches: [
      {
        file: QUEUE,
        search: "compare: [modifiedAt(key, modRevision)],\n      success: [isCreator",
        replace: "compare: [createdAt({ key, createRevision })],\n      success: [isCreator",
      },
    ],
    trial: PAUSES,
  },
  {
    name: "lock-holder-asks-again-and-gives-up",
    story: "A holder's second call was canceled, and deleted the key that the first had created.",
    patches: [
      {
        file: QUEUE,
        search: "const isCreator = modRevision === createRevision;",
        replace: "const isCreator = true;",
      },
    ],
    trial: PAUSES,
  },
  {
    name: "lock-late-unlock",
    story:
      "etcd 3.7, Holdfast 0.2: an Unlock that had timed out was applied after its client had taken the lock again.",
    patches: [
      {
        file: "src/api/rpc/concurrency.ts",
        search: 'release(session.client, key.toString("latin1"))',
        replace: 'session.client.delete(key.toString("latin1"))',
      },
    ],
    // A member drops the write of a caller that has left, so the delay must come after it is sent.
    trial: { kind: "simulate", hasLocks: true, members: 3, faults: ["slowLink"] },
  },
];
