/**
 * An administrator changes users, roles and passwords, and revokes certificates. Meanwhile users
 * and strangers try every kind of call on every member, also with credentials that have ended.
 */
import type { Prng } from "#base";
import { errors } from "#errors";
import type { CallOrigin } from "#grpc";
import { decodeWatchResponse, encodeWatchRequest, marshal } from "#wire";
import { loginRequest, type Request, request, tokenIn } from "../../../support/harness/auth.ts";
import { METHODS } from "../../../support/harness/client.ts";
import type { Change, Credential } from "../../../support/model/permissions.ts";
import { type RightsHistory, rightsProblems } from "../../../support/model/rights-checks.ts";
import type { SimulatedCluster } from "../../cluster/harness.ts";
import type { ClusterAuth, ClusterNode } from "../../cluster/node.ts";
import { NodeCall } from "../../cluster/node-call.ts";
import { RpcCaller, type RpcOutcome } from "../../cluster/rpc-caller.ts";
import { CheckFailed } from "../outcome.ts";
import { type Call, LEASE, newestOf, nextCall, nextKeys } from "./calls.ts";
import { FIRST_CHANGES, nextChange, requestOf, USERS } from "./changes.ts";
import { RightsRecorder } from "./recorder.ts";

const TIMEOUT_MS = 3_000;
const WATCH_MAX_MS = 6_000;
/** Callers choose among this many of the latest tokens, and of the latest certificates. */
const KEPT = 4;

interface Identity {
  readonly credential: Credential;
  /** The host of the client's address, which also names its certificate. */
  readonly host: string;
  readonly token?: string;
}

const STRANGER: Identity = { credential: { kind: "none" }, host: "stranger" };
const ADMINISTRATOR = certified("root", 0);

function certified(user: string, serial: number): Identity {
  return { credential: { kind: "certificate", user, isRevoked: false }, host: `${user}-${serial}` };
}

/** Simple tokens, or signed ones with a JWT's three parts. */
export function planTokens(prng: Prng): ClusterAuth {
  const signer: ClusterAuth["signer"] = {
    ttlMs: 300_000,
    canSign: true,
    sign: (claims) => Promise.resolve(`head.${btoa(JSON.stringify(claims))}.signature`),
    verify: (token) => Promise.resolve(JSON.parse(atob(token.split(".")[1]!))),
  };
  return { simpleTokenTtlMs: 300_000, signer: prng.chance(0.5) ? signer : undefined };
}

export class RightsTraffic {
  asked = 0;
  answered = 0;
  readonly #cluster: SimulatedCluster;
  readonly #prng: Prng;
  readonly #caller: RpcCaller;
  readonly #recorder: RightsRecorder;
  readonly #tokens: Identity[] = [];
  readonly #certificates = USERS.map((user) => certified(user, 0));
  readonly #revoked = new Set<Identity>();
  /** The grants that are under way or have failed, by role and range. */
  readonly #unsettled = new Map<string, Change>();
  #isOver = false;

  constructor(cluster: SimulatedCluster, prng: Prng) {
    this.#cluster = cluster;
    this.#prng = prng;
    this.#caller = new RpcCaller(cluster);
    this.#recorder = new RightsRecorder(cluster);
  }

  get refusals(): number {
    return this.asked - this.answered;
  }

  /** Adds the users and the lease, before any fault. Advances simulated time. */
  async prepare(): Promise<void> {
    const cluster = this.#cluster;
    const leaseGrant = { id: LEASE.id, ttlSeconds: 1_000_000 };
    const leader = await cluster.untilLeader();
    await cluster.settled(cluster.propose(leader, { kind: "leaseGrant", leaseGrant }));
    await cluster.put(LEASE.key, "", LEASE.id);
    // Users cannot be added until the members have told each other their releases.
    await cluster.run(cluster.settings.electionTimeoutMs);
    for (const change of FIRST_CHANGES) {
      const { now } = this.#recorder;
      const isMade = () => this.#recorder.now > now;
      for (let left = 10; left > 0 && !isMade(); left -= 1)
        await cluster.settled(this.#change(leader, change));
      if (!isMade()) throw new Error(`${JSON.stringify(change)} failed without a fault`);
    }
    await cluster.untilApplied();
  }

  start(): void {
    const prng = this.#prng;
    const put = request(METHODS.put, { key: Buffer.from("a1") });
    this.#repeat(prng.pick([200, 1_000]), (node) =>
      this.#change(node, nextChange(prng, this.#recorder.current.rights, `pw${this.asked}`)),
    );
    this.#repeat(200, (node) => this.#send(node, put, this.#originOf(ADMINISTRATOR)));
    this.#repeat(4_000, (node) => this.#revokeCertificate(node));
    this.#repeat(400, (node) => this.#logIn(node));
    this.#repeat(500, (node) => this.#watch(node));
    this.#repeat(prng.pick([20, 60]), (node) => this.#try(node, nextCall(prng)));
  }

  /** Stops new calls, and waits for those under way. Advances simulated time. */
  finish(): Promise<void> {
    this.#isOver = true;
    return this.#cluster.run(TIMEOUT_MS);
  }

  settle(): Promise<void> {
    return this.#cluster.untilApplied();
  }

  check(): void {
    const [first] = rightsProblems(this.#recorder);
    if (first !== undefined) throw new CheckFailed(first.check, first.text);
  }

  get history(): RightsHistory {
    return this.#recorder;
  }

  /** An action does not wait for the one before, so that a stalled member stops nobody. */
  #repeat(restMaxMs: number, act: (node: ClusterNode) => unknown): void {
    this.#cluster.time.after(1 + this.#prng.below(restMaxMs), () => {
      if (this.#isOver) return;
      const { open } = this.#recorder;
      if (open.length > 0) act(this.#prng.pick(open));
      this.#repeat(restMaxMs, act);
    });
  }

  /** As the manual asks, a grant that may be under way is repeated, and never contradicted. */
  async #change(node: ClusterNode, wanted: Change): Promise<void> {
    const range = wanted.kind === "grant" ? JSON.stringify([wanted.role, wanted.keys]) : undefined;
    const earlier = range === undefined ? undefined : this.#unsettled.get(range);
    const change = { ...(earlier ?? wanted) };
    if (range !== undefined) this.#unsettled.set(range, change);
    const recorder = this.#recorder;
    const from = recorder.now;
    const outcome = await this.#send(node, requestOf(change), this.#originOf(ADMINISTRATOR));
    if ("error" in outcome) return;
    recorder.acknowledged.push({ change, from, to: recorder.now });
    const wasAlone = earlier === undefined && this.#unsettled.get(range ?? "") === change;
    if (wasAlone) this.#unsettled.delete(range ?? "");
  }

  /** Installs a revocation on some hosts only, and issues a new certificate. */
  #revokeCertificate(node: ClusterNode): void {
    const prng = this.#prng;
    const identity = prng.pick(this.#certificates.slice(-KEPT));
    this.#revoked.add(identity);
    for (const other of this.#cluster.nodes)
      if (other === node || prng.chance(0.5)) other.revoked.add(identity.host);
    this.#certificates.push(certified(prng.pick(USERS), this.#certificates.length));
  }

  /** Logs in with the current password, or a recent one. */
  async #logIn(node: ClusterNode): Promise<void> {
    const { periods, now } = this.#recorder;
    const user = this.#prng.pick(USERS);
    const password = periods[now - this.#prng.pick([0, 0, 3])]?.rights.users[user]?.password ?? "-";
    const origin = this.#originOf(STRANGER);
    const open = this.#recorder.begin(node, origin.peer);
    const outcome = await this.#send(node, loginRequest(user, password), origin);
    open.end();
    if ("error" in outcome) return;
    const { disables } = this.#recorder.current.rights;
    const credential: Credential = { kind: "token", user, password, disables };
    const text = `${origin.peer.address} logs in on ${node.host}`;
    open.record({ text, kind: "current", credential, needs: [], outcome: "served", revision: 0 });
    const token = tokenIn({ status: "OK", bytes: outcome.response });
    this.#tokens.push({ credential, host: user, token });
  }

  async #try(node: ClusterNode, call: Call): Promise<void> {
    const { kind, needs, request: sent, passes, revisionIn } = call;
    const identity = this.#identityFor(node);
    const origin = this.#originOf(identity);
    const open = this.#recorder.begin(node, origin.peer);
    const result = await this.#send(node, sent, origin);
    open.end();
    const text = `${origin.peer.address} calls ${sent.path} on ${node.host}`;
    const access = { text, kind, needs, credential: identity.credential, revision: 0 };
    if ("response" in result)
      open.record({ ...access, outcome: "served", revision: revisionIn?.(result.response) ?? 0 });
    else if (passes?.test(result.error) === true) open.record({ ...access, outcome: "served" });
    else if (result.error === errors.PermissionDenied.message)
      open.record({ ...access, outcome: "denied" });
  }

  #watch(node: ClusterNode): void {
    const identity = this.#identityFor(node);
    const origin = this.#originOf(identity);
    const open = this.#recorder.begin(node, origin.peer);
    const [{ credential }, keys] = [identity, nextKeys(this.#prng)];
    const text = `${origin.peer.address} watches on ${node.host}`;
    const needs = [{ ...keys, mode: "read" as const }];
    const access = { text, credential, needs, outcome: "served" } as const;
    const onMessage = (bytes: Buffer): true => {
      const { created, canceled, events } = decodeWatchResponse(bytes);
      const revision = newestOf(events.map(({ kv }) => kv));
      if (created && !canceled) open.record({ ...access, kind: "local", revision });
      else if (revision > 0) open.record({ ...access, kind: "event", revision });
      return true;
    };
    const path = "/etcdserverpb.Watch/Watch";
    const call = new NodeCall(node, path, origin, { onMessage, onEnd: () => open.end() });
    const create = {
      ...{ key: keys.key, rangeEnd: keys.end, startRevision: 0, filters: [], watchId: 0 },
      ...{ progressNotify: false, prevKv: false, fragment: false },
    };
    call.send(marshal(encodeWatchRequest, { kind: "create", create }));
    this.#cluster.time.after(this.#prng.below(WATCH_MAX_MS), () => call.cancel());
  }

  /** A host's client port refuses the certificates in its own list, so those are not tried. */
  #identityFor({ revoked }: ClusterNode): Identity {
    const certificates = this.#certificates.slice(-KEPT).filter(({ host }) => !revoked.has(host));
    const identity = this.#prng.pick([STRANGER, ...certificates, ...this.#tokens.slice(-2 * KEPT)]);
    const { credential } = identity;
    if (credential.kind !== "certificate") return identity;
    return { ...identity, credential: { ...credential, isRevoked: this.#revoked.has(identity) } };
  }

  #originOf({ credential, host, token }: Identity): Pick<CallOrigin, "peer" | "metadata"> {
    this.asked += 1;
    const name = credential.kind === "certificate" && { certificateCommonName: credential.user };
    return {
      peer: { address: `${host}:${this.asked}`, isTls: name !== false, ...name },
      metadata: token === undefined ? [] : [{ name: "token", value: token }],
    };
  }

  async #send(
    node: ClusterNode,
    { path, bytes }: Request,
    origin: Pick<CallOrigin, "peer">,
  ): Promise<RpcOutcome> {
    const outcome = await this.#caller.call(node, path, bytes, TIMEOUT_MS, origin);
    if ("response" in outcome) this.answered += 1;
    const result = "error" in outcome ? outcome.error : "ok";
    this.#cluster.note(`${origin.peer.address} ${path} on ${node.host}: ${result}`);
    return outcome;
  }
}
