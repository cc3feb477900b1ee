/** Mutants that honor a right after it has ended. Holdfast 0.7.0 had all but the last. */
import type { Mutant, Trial } from "./mutant.ts";

const AUTH_SERVICE = "src/cluster/member/features/auth/auth-service.ts";
const SIGNED_TOKENS = "src/cluster/member/features/auth/signed-tokens.ts";
const PEER_SERVER = "src/api/rpc/failover/peer-server.ts";

const OUTAGES: Trial = { kind: "simulate", members: 3, hasRights: true, faults: [] };
const SCRIPTED = { kind: "test", file: "test/simulated/cluster/lagging-rights.test.ts" } as const;

function mutant(name: string, story: string, trial: Trial, ...patch: [string, string, string]) {
  const [file, search, replace] = patch;
  return { name: `rights-${name}`, story, trial, patches: [{ file, search, replace }] };
}

export const RIGHTS_MUTANTS: readonly Mutant[] = [
  mutant(
    "root-by-stale-roles",
    "A lagging member lets a user who has lost root administer the cluster.",
    OUTAGES,
    "src/api/rpc/service.ts",
    "      context.access.requireRoot(call);\n",
    "",
  ),
  mutant(
    "v2-root-by-stale-roles",
    "A lagging member lets a user who has lost root change members through the v2 API.",
    SCRIPTED,
    "src/api/v2http/members.ts",
    "      (await caughtUp(member)) ??\n",
    "",
  ),
  mutant(
    "grant-beside-the-old",
    "A permission that is lowered stays beside the new one, if another has the same key.",
    OUTAGES,
    AUTH_SERVICE,
    'return role ? planGrant(role, wanted, this.#options.negotiation.hasEtcd) : "grant";',
    'return "grant";',
  ),
  mutant(
    "jwt-outlives-disable",
    "A JWT is valid again after authentication was disabled and enabled.",
    OUTAGES,
    SIGNED_TOKENS,
    "    if (caller.authRevision < this.#validFromRevision()) return outdated;\n",
    "",
  ),
  mutant(
    "jwt-outlives-password",
    "Root's JWT administers the cluster after the password has changed.",
    OUTAGES,
    SIGNED_TOKENS,
    "this.#passwordIdOf(caller.username, users)) return outdated;",
    "this.#passwordIdOf(caller.username, users)) return caller;",
  ),
  mutant(
    "token-outlives-snapshot",
    "A simple token survives a snapshot that covers a disable and an enable.",
    { kind: "test", file: AUTH_SERVICE.replace(".ts", ".test.ts") },
    AUTH_SERVICE,
    "        hasChanged ||\n",
    "",
  ),
  mutant(
    "forwarding-revives-token",
    "A member adopts a revoked token from the lagging member that forwards to it.",
    OUTAGES,
    AUTH_SERVICE,
    "    if (authRevision < this.#validFromRevision) return;\n",
    "",
  ),
  mutant(
    "forwarded-certificate-unchecked",
    "The serving member accepts a certificate that it knows to be revoked.",
    OUTAGES,
    PEER_SERVER,
    "    if (this.#refuses(outer, chain)) return;\n",
    "",
  ),
  mutant(
    "restarted-member-serves",
    "A restarted member that can only forward serves local calls by its old rights.",
    SCRIPTED,
    "src/cluster/member/features/serving/feature.ts",
    "return forwardsEarly && !lifecycle.isPublished;",
    "return false;",
  ),
  mutant(
    "inverted-range-by-grant-order",
    "The permission for an inverted range depends on the order of the grants.",
    OUTAGES,
    "src/api/rpc/inverted-ranges.ts",
    "rangeEnd < key ? key : rangeEnd",
    "false ? key : rangeEnd",
  ),
  mutant(
    "lease-keys-by-stale-roles",
    "A lagging member lists the current keys of a lease to a user who may no longer read them.",
    SCRIPTED,
    "src/api/rpc/lease.ts",
    "Promise.all([times, caughtUp])",
    "Promise.all([times, void caughtUp.catch(() => undefined)])",
  ),
  mutant(
    "revoked-token-revokes-lease",
    "A lagging member revokes a lease for a revoked token of root.",
    SCRIPTED,
    "src/api/rpc/lease.ts",
    "if (tokenOf(call) === undefined) proposeRevoke",
    "if (true) proposeRevoke",
  ),
  mutant(
    "removed-member-keeps-streams",
    "A member that was removed still gets the events of the watches that it forwarded.",
    SCRIPTED,
    PEER_SERVER,
    "if (this.#options.member.isRemovedMember(id)) connection.destroy();",
    "void [id, connection];",
  ),
  mutant(
    "watch-outlives-permission",
    "As in etcd, an open watch goes on after its user has lost the permission.",
    OUTAGES,
    "src/api/rpc/watch.ts",
    "member.auth.onChange(() => this.#checkPermissions())",
    "member.auth.onChange(() => undefined)",
  ),
];
