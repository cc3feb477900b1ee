/**
 * Routes the monitoring requests on the client port: the health checks, /version, /metrics and
 * /debug.
 *
 * When you add a route, list it in docs/reference/permissions.md, and say what it shows to a client
 * without credentials.
 */
import { CLUSTER_REPORT_PATH } from "#assessment";
import type { Finding } from "#runbook";
import { EtcdError, errors } from "#errors";
import type { ClientLoad } from "#load";
import type { Member } from "#member";
import {
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  plainResponse,
  type Timers,
} from "#io";
import { type Audience, audienceOf, refusalUnlessRoot } from "./audience.ts";
import { detailsOf } from "./details-page.ts";
import { CheckCounts, type Checks, LIVE_CHECKS, READY_CHECKS, runChecks } from "./checks.ts";
import { exposition, type MetricSource } from "#prometheus";
import { HealthPage } from "./health.ts";
import { loadPage } from "./load-page.ts";
import { healthMetrics, memberMetrics } from "./member-metrics.ts";
import { clusterReportPage, type ClusterReportSource } from "./cluster-report-page.ts";

export interface MonitoringOptions {
  readonly member: Member;
  readonly timers: Timers;
  /** The etcd version to report, such as "3.7.1". */
  readonly serverVersion: string;
  /** The etcd minor version to behave as. It selects the fields of /health and /version. */
  readonly minorVersion: number;
  /** Holdfast's own version, reported next to the etcd version. */
  readonly holdfastVersion: string;
  /** Metrics to export in addition to the member's, such as process and transport metrics. */
  readonly metrics: readonly MetricSource[];
  /** Extra fields of /debug/vars. */
  readonly variables: () => Readonly<Record<string, unknown>>;
  /** Whether a verified client certificate's common name is a user (`--client-cert-auth`). */
  readonly trustsCertificates?: boolean;
  /** Returns findings, such as unsafe settings, for /health/details. They do not affect health. */
  readonly findings?: (isRoot: boolean) => readonly Finding[];
  /** Collects the health reports of all hosts, which /health/cluster serves. */
  readonly clusterReport?: ClusterReportSource;
  /** The load by client and by key prefix, which /health/load serves. */
  readonly load?: ClientLoad;
  /** Serves /debug/pprof and the paths below it. Only requests by root reach this handler. */
  readonly profiles?: HttpHandler | undefined;
}

const WRONG_CREDENTIALS: ReadonlySet<EtcdError> = new Set([
  errors.AuthFailed,
  errors.NoPasswordUser,
  errors.InvalidAuthToken,
]);

/** The only route that also matches the paths below it. */
const PPROF = "/debug/pprof";

const CHECK_PAGES: readonly (readonly [string, Checks])[] = [
  ["livez", LIVE_CHECKS],
  ["readyz", READY_CHECKS],
];

/** etcd's names for the Raft roles, as shown in /debug/vars. */
const RAFT_STATES = {
  follower: "StateFollower",
  preCandidate: "StatePreCandidate",
  candidate: "StateCandidate",
  leader: "StateLeader",
} as const;

type Route = (request: HttpRequest) => Promise<HttpResponse>;

export interface Monitoring {
  /** All routes, for the client URLs. */
  readonly handler: HttpHandler;
  /** Only /metrics and the health endpoints (HT-11). */
  readonly metricsHandler: HttpHandler;
}

export function openMonitoring(options: MonitoringOptions): Monitoring {
  const { member, timers, minorVersion } = options;
  const probe = { member, timers };
  const counts = new CheckCounts();
  const health = new HealthPage({ ...probe, hasReason: minorVersion >= 5 });
  const others = [...healthMetrics(health), ...options.metrics];
  const probes = new Map<string, Route>([
    ["/health", (request) => health.answer(request)],
    [
      "/metrics",
      () => Promise.resolve(metricsPage([...memberMetrics(options, counts), ...others])),
    ],
  ]);
  for (const [type, checks] of CHECK_PAGES) {
    const run = (subset: Checks) => (request: HttpRequest) =>
      runChecks(probe, { type, checks: subset, counts }, request);
    probes.set(`/${type}`, run(checks));
    for (const [name, check] of checks) {
      probes.set(`/${type}/${name}`, run(new Map([[name, check]])));
    }
  }
  const details = byAudience(options, (who) => json(detailsOf(member, who, options.findings)));
  const all = new Map<string, Route>([
    ...probes,
    ["/version", () => Promise.resolve(version(options))],
    ["/debug/vars", byAudience(options, (audience) => json(debugVariables(options, audience)))],
    ["/health/details", details],
  ]);
  const { clusterReport, load, profiles } = options;
  if (clusterReport !== undefined)
    all.set(CLUSTER_REPORT_PATH, clusterReportRoute(options, clusterReport));
  if (load !== undefined) {
    all.set(
      "/health/load",
      byAudience(options, (who, { query }) => refusalUnlessRoot(who) ?? loadPage(load, query)),
    );
  }
  if (profiles !== undefined) {
    all.set(
      PPROF,
      byAudience(options, (who, request) => refusalUnlessRoot(who) ?? profiles(request)),
    );
  }
  return { handler: router(all), metricsHandler: router(probes) };
}

type Gate = Pick<MonitoringOptions, "member" | "trustsCertificates">;

export function clusterReportRoute(gate: Gate, clusterReport: ClusterReportSource): Route {
  return byAudience(gate, (who, { query }) =>
    clusterReportPage(gate.member, clusterReport, who, query).then(json),
  );
}

function router(routes: ReadonlyMap<string, Route>): HttpHandler {
  return (request) => {
    const route = routes.get(request.path.startsWith(`${PPROF}/`) ? PPROF : request.path);
    if (route === undefined) return Promise.resolve(plainResponse(404, "404 page not found\n"));
    if (request.method === "GET" || request.method === "HEAD") return route(request);
    const refused = plainResponse(405, "Method Not Allowed\n");
    return Promise.resolve({ ...refused, headers: { ...refused.headers, allow: "GET" } });
  };
}

function json(body: unknown): HttpResponse {
  return {
    status: 200,
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  };
}

/**
 * Makes a handler that passes the caller's privilege level to `page`. Wrong credentials get 401.
 */
function byAudience(
  options: Gate,
  page: (audience: Audience, request: HttpRequest) => HttpResponse | Promise<HttpResponse>,
): Route {
  const { member, trustsCertificates = false } = options;
  return async (request) => {
    try {
      return await page(await audienceOf(member.auth, request, trustsCertificates), request);
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      if (!WRONG_CREDENTIALS.has(error)) return plainResponse(503, `${error.message}\n`);
      const refused = plainResponse(401, `${error.message}\n`);
      return { ...refused, headers: { ...refused.headers, "www-authenticate": "Bearer" } };
    }
  };
}

/** GET /version (HT-07), with Holdfast's version added. */
function version({ member, serverVersion, minorVersion, holdfastVersion }: MonitoringOptions) {
  const cluster = member.clusterVersion ?? "not_decided";
  return json({
    etcdserver: serverVersion,
    etcdcluster: cluster,
    ...(minorVersion >= 6 ? { storage: member.clusterVersion ?? "unknown" } : {}),
    holdfast: holdfastVersion,
    ...(member.incarnation === undefined ? {} : { incarnation: member.incarnation }),
  });
}

function metricsPage(sources: readonly MetricSource[]): HttpResponse {
  return {
    status: 200,
    headers: { "content-type": "text/plain; version=0.0.4; charset=utf-8" },
    body: exposition(sources),
  };
}

/** /debug/vars (HT-08). Only root sees the command line, which may hold a token or a password. */
function debugVariables({ member, variables }: MonitoringOptions, audience: Audience): object {
  const now = member.status();
  return {
    ...variables(),
    ...(audience !== "root" && { cmdline: [] }),
    "raft.status": {
      id: member.id.toString(16),
      term: now.raftTerm,
      vote: now.raftVote.toString(16),
      commit: now.raftIndex,
      lead: now.leader.toString(16),
      raftState: RAFT_STATES[now.raftRole],
      applied: now.raftAppliedIndex,
      progress: {},
      leadtransferee: "0",
    },
  };
}
