/** Mutants in the client library, which the patterns' checks in the simulator must catch. */
import type { Mutant, Trial } from "./mutant.ts";

const CLIENT = "src/clients/client";
const PATTERNS: Trial = {
  kind: "simulate",
  hasPatterns: true,
  members: 3,
  faults: ["isolateLeader"],
};

export const CLIENT_LIBRARY: readonly Mutant[] = [
  {
    name: "client-auth-enable-ends-watches",
    story: "Holdfast 0.4: `auth enable` ended the watches and candidacies of permitted users.",
    patches: [
      {
        file: "src/api/rpc/watch.ts",
        search: 'if (ids.some((id) => this.watcherOf(id).username === ""))',
        replace: "if (false)",
      },
      {
        file: `${CLIENT}/watch-hub.ts`,
        search: "subscription.logins === 0;",
        replace: "false;",
      },
    ],
    trial: PATTERNS,
  },
  {
    name: "client-timeout-reads-as-cancel",
    story: "Holdfast 0.4: a call that etcd cancelled at its deadline was taken for a final error.",
    patches: [
      {
        file: `${CLIENT}/error-table.ts`,
        search: "code === Code.CANCELLED || (code === Code.UNKNOWN",
        replace: "(code === Code.UNKNOWN",
      },
    ],
    trial: PATTERNS,
  },
  {
    name: "client-failed-lock-stays-held",
    story:
      "Holdfast 0.4: a request for a lock was applied after its timeout, and held it for nobody.",
    patches: [
      {
        file: `${CLIENT}/sweeper.ts`,
        search: "if (session.isLeaseShared || this.#entries.has(id)) return;",
        replace: 'if (id !== "") return;',
      },
    ],
    trial: PATTERNS,
  },
  {
    name: "client-failed-unlock-stays-held",
    story: "Holdfast 0.7: a lock whose unlock timed out was held for as long as its session lived.",
    patches: [
      {
        file: `${CLIENT}/releases.ts`,
        search: "if (!release.isRepeating) {",
        replace: "if (!release.isRepeating && until === undefined) {",
      },
    ],
    trial: PATTERNS,
  },
  {
    name: "client-failed-revoke-keeps-lease",
    story: "Holdfast 0.7: a lease whose revocation timed out kept its keys for another TTL.",
    patches: [
      {
        file: `${CLIENT}/releases.ts`,
        search: "if (!release.isRepeating) {",
        replace: "if (!release.isRepeating && until !== undefined) {",
      },
    ],
    trial: PATTERNS,
  },
  {
    name: "client-outdated-token-is-final",
    story: "Holdfast 0.4: changes to other users outdated a few tokens in a row, and ended `lead`.",
    patches: [
      {
        file: `${CLIENT}/error-table.ts`,
        search: '[errors.AuthOldRevision.message, refused("refresh")]',
        replace: '[errors.AuthOldRevision.message, refused("login")]',
      },
    ],
    trial: PATTERNS,
  },
  {
    name: "client-aborted-increment-is-certain",
    story: "An increment is aborted while its merged write is under way, and is called unwritten.",
    patches: [
      {
        file: `${CLIENT}/patterns/increment.ts`,
        search: 'typeof call.result === "number" || this.#run.mayBeApplied',
        replace: "false",
      },
    ],
    trial: PATTERNS,
  },
];
