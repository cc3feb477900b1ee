/**
 * Plans the members of a dev cluster: their names, directories, ports and flags. The member count
 * and the first port are saved in the data directory. A later run must use the same values, because
 * the cluster remembers its members' peer URLs.
 */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { DevOptions } from "./options.ts";

const MEMBERS_DEFAULT = 3;
const BASE_PORT_DEFAULT = 2379;
const PORT_MAX = 65_535;
/** The agents' --dead-after: short, so that a user can watch a dead member being replaced. */
const DEAD_AFTER = "5s";
/**
 * --dead-after with --sites. It is longer because it also limits how long `fleet restart` waits for
 * a host, and a distant host needs more time to rejoin.
 */
const DEAD_AFTER_AT_SITES = "15s";
const STATE_FILE = "dev.json";

export interface PlannedMember {
  /** The member's name, such as "m1". */
  readonly name: string;
  readonly clientPort: number;
  /** The port at which the other members reach this one. */
  readonly peerPort: number;
  /**
   * The peer port that the member listens on. It equals `peerPort`, except with --sites, where a
   * delay proxy listens on `peerPort`.
   */
  readonly listenPeerPort: number;
  /** The number of the member's site, from 1. Undefined without sites. */
  readonly site: number | undefined;
  readonly dataDirectory: string;
  readonly logFile: string;
  readonly flags: readonly string[];
}

export interface DevPlan {
  readonly directory: string;
  readonly isTemporary: boolean;
  /** Whether each process runs `holdfast agent` instead of a plain member. */
  readonly isFleet: boolean;
  /** Whether the members compact for space. Those of a directory from an earlier release do not. */
  readonly compacts: boolean;
  readonly basePort: number;
  readonly members: readonly PlannedMember[];
  /** The client addresses for etcdctl's --endpoints, such as "127.0.0.1:2379,127.0.0.1:2381". */
  readonly endpoints: string;
}

/** The requested cluster cannot be set up. The message is meant for the user. */
export class PlanError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "PlanError";
  }
}

interface Shape {
  readonly isFleet?: true;
  readonly compacts?: true;
  readonly members: number;
  readonly basePort: number;
}

/**
 * Plans the cluster and creates its directory. Call `keepPlan` before starting the members. Throws
 * PlanError.
 */
export function makePlan(options: DevOptions): DevPlan {
  const isTemporary = options.dataDirectory === undefined;
  const given = options.dataDirectory === undefined ? undefined : resolve(options.dataDirectory);
  const shape = shapeOf(options, given);
  const places = placesOf(shape, options.sites?.count);
  const voting = votingPlaces(places, options.memberFlags);
  const directory = given ?? mkdtempSync(join(tmpdir(), "holdfast-dev-"));
  const isFleet = options.fleet !== undefined || shape.isFleet === true;
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
  } catch (error) {
    throw unusable(directory, error);
  }
  const cluster = places.map(({ name, peerPort }) => `${name}=${urlOf(peerPort)}`).join(",");
  const compacts = shape.compacts === true;
  const hasOwnCompaction = options.memberFlags.some((flag) => /^--?auto-compaction-/.test(flag));
  const members = places.map((place): PlannedMember => {
    const dataDirectory = join(directory, place.name);
    const agent = [
      ...[
        "agent",
        "--host-id",
        place.name,
        "--size",
        String(options.fleet?.size ?? MEMBERS_DEFAULT),
      ],
      ...["--join", places.map(({ peerPort }) => urlOf(peerPort)).join(",")],
      ...["--bootstrap-expect", String(voting.length)],
      ...["--dead-after", place.site === undefined ? DEAD_AFTER : DEAD_AFTER_AT_SITES],
    ];
    const bootstrap = ["--initial-cluster", cluster, "--initial-cluster-token", "holdfast-dev"];
    const flags = [
      ...(isFleet ? agent : []),
      ...["--name", place.name, "--data-dir", dataDirectory],
      ...["--listen-client-urls", urlOf(place.clientPort)],
      ...["--advertise-client-urls", urlOf(place.clientPort)],
      ...["--listen-peer-urls", urlOf(place.listenPeerPort)],
      ...["--initial-advertise-peer-urls", urlOf(place.peerPort)],
      ...(isFleet ? [] : bootstrap),
      ...(place.site === undefined ? [] : ["--zone", siteName(place.site)]),
      ...(compacts && !hasOwnCompaction ? ["--auto-compaction-mode", "space"] : []),
      ...options.memberFlags,
    ];
    return { ...place, dataDirectory, logFile: `${dataDirectory}.log`, flags };
  });
  const endpoints = members.map(({ clientPort }) => `127.0.0.1:${clientPort}`).join(",");
  return {
    directory,
    isTemporary,
    isFleet,
    compacts,
    members,
    endpoints,
    basePort: shape.basePort,
  };
}

/**
 * The hosts that may bootstrap the fleet as voters. With --voter-zones, hosts outside those zones
 * are left out, and run replicas.
 */
function votingPlaces<Place extends Pick<PlannedMember, "site">>(
  places: readonly Place[],
  memberFlags: readonly string[],
): readonly Place[] {
  const given = [...memberFlags.join(" ").matchAll(/(?:^| )--?voter-zones[= ](\S+)/g)];
  const zones = given.flatMap(([, list = ""]) => list.split(","));
  if (zones.length === 0) return places;
  const voting = places.filter(({ site }) => site !== undefined && zones.includes(siteName(site)));
  if (voting.length > 0) return voting;
  throw new PlanError(
    "no host is in --voter-zones; give --sites, whose zones are site1, site2 and so on",
  );
}

export function siteName(site: number): string {
  return `site${site}`;
}

/**
 * Assigns each member its ports and, round-robin, its site. The advertised ports are the same with
 * or without sites.
 */
function placesOf({ members, basePort }: Shape, sites: number | undefined) {
  if (sites !== undefined && sites > members) {
    throw new PlanError(`${members} members cannot fill ${sites} sites; lower --sites`);
  }
  if (sites !== undefined && basePort + 3 * members - 1 > PORT_MAX) {
    throw new PlanError("with --sites each member takes three ports; choose a lower --base-port");
  }
  return Array.from({ length: members }, (_, at) => {
    const peerPort = basePort + 2 * at + 1;
    return {
      name: `m${at + 1}`,
      clientPort: basePort + 2 * at,
      peerPort,
      listenPeerPort: sites === undefined ? peerPort : basePort + 2 * members + at,
      site: sites === undefined ? undefined : (at % sites) + 1,
    };
  });
}

/** Stores the member count and the ports in the directory for later runs. Throws PlanError. */
export function keepPlan({ directory, members, basePort, isFleet, compacts }: DevPlan): void {
  const shape: Shape = {
    members: members.length,
    basePort,
    ...(isFleet && { isFleet }),
    ...(compacts && { compacts }),
  };
  try {
    writeFileSync(join(directory, STATE_FILE), `${JSON.stringify(shape)}\n`);
  } catch (error) {
    throw unusable(directory, error);
  }
}

function unusable(directory: string, error: unknown): PlanError {
  const reason = (error as Error).message;
  return new PlanError(`cannot use ${directory}: ${reason}; choose a writable --data-dir`);
}

function urlOf(port: number): string {
  return `http://127.0.0.1:${port}`;
}

function shapeOf({ members, basePort, sites }: DevOptions, directory: string | undefined): Shape {
  const path = directory === undefined ? undefined : join(directory, STATE_FILE);
  if (path === undefined || !existsSync(path)) {
    return {
      members: members ?? Math.max(MEMBERS_DEFAULT, sites?.count ?? 0),
      basePort: basePort ?? BASE_PORT_DEFAULT,
      compacts: true,
    };
  }
  const kept = readShape(path);
  if ((members ?? kept.members) !== kept.members || (basePort ?? kept.basePort) !== kept.basePort) {
    throw new PlanError(
      `${directory} holds a cluster of ${kept.members} members on ports from ${kept.basePort}: ` +
        "omit --members and --base-port, or choose another --data-dir",
    );
  }
  return kept;
}

function readShape(path: string): Shape {
  try {
    const { members, basePort, isFleet, compacts } = JSON.parse(
      readFileSync(path, "utf8"),
    ) as Partial<Shape>;
    if (Number.isInteger(members) && Number.isInteger(basePort)) {
      return {
        members: members as number,
        basePort: basePort as number,
        ...(isFleet && { isFleet }),
        ...(compacts && { compacts }),
      };
    }
  } catch {
    // An unreadable file gets the same error as invalid contents, below.
  }
  throw new PlanError(`${path} is damaged: remove it and give --members and --base-port again`);
}
