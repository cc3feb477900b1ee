/** Mutants in authorization: data is read or changed before the caller's permission is checked. */
import type { Mutant } from "./mutant.ts";

const NON_INTERFERENCE = {
  kind: "test",
  file: "test/simulated/service/non-interference.test.ts",
} as const;

export const AUTH: readonly Mutant[] = [
  {
    name: "compares-before-authorization",
    story:
      "Holdfast 0.2.0: any transaction entered the log, and its compares ran before it was authorized. A branch that nested too deep failed with another error, which revealed to an unauthorized caller whether the compares held.",
    patches: [
      {
        file: "src/api/rpc/propose-write.ts",
        search: "if (member.auth.authorizer.checkKeys(caller, write) !== undefined) {",
        replace:
          'if (write.kind !== "txn" && member.auth.authorizer.checkKeys(caller, write) !== undefined) {',
      },
      {
        file: "src/state/apply/machine.ts",
        search: "    const denial = this.authorizer.checkTxn(caller, request);",
        replace: `    const taken: boolean[] = [];
    yield* decide(taken, viewOf(this.#store), request, this.#budget);
    if (taken.length > 128) return errors.TooManyOps;
    const denial = this.authorizer.checkTxn(caller, request);`,
      },
    ],
    trial: NON_INTERFERENCE,
  },
  {
    name: "previous-value-without-read-permission",
    story: "A put with prev_kv returns the old value to a user who may only write the key.",
    patches: [
      {
        file: "src/state/auth/authorizer.ts",
        search: 'return denial ?? (prevKv ? this.checkRange(caller, "read", key, "") : undefined);',
        replace: "return denial;",
      },
    ],
    trial: NON_INTERFERENCE,
  },
];
