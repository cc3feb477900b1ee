/**
 * Plans the members of a dev cluster: their names, directories, ports and flags. A persistent data
 * directory stores the count and the ports, because members keep the peer URLs they started with.
 */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { DevOptions } from "./options.ts";

const MEMBERS_DEFAULT = 3;
const BASE_PORT_DEFAULT = 2379;
/** The agents' --dead-after: short, so that a user can watch a dead member being replaced. */
const DEAD_AFTER = "5s";
const STATE_FILE = "dev.json";

export interface PlannedMember {
  /** For example "m1". */
  readonly name: string;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly dataDirectory: string;
  readonly logFile: string;
  readonly flags: readonly string[];
}

export interface Plan {
  readonly directory: string;
  readonly isTemporary: boolean;
  /** Whether each process runs `holdfast agent` instead of a plain member. */
  readonly isFleet: boolean;
  readonly basePort: number;
  readonly members: readonly PlannedMember[];
  /** For etcdctl: "127.0.0.1:2379,127.0.0.1:2381,..". */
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
  readonly members: number;
  readonly basePort: number;
}

/** Creates the directory. Call `keepPlan` before starting the members. Throws PlanError. */
export function makePlan(options: DevOptions): Plan {
  const isTemporary = options.dataDirectory === undefined;
  const directory = isTemporary
    ? mkdtempSync(join(tmpdir(), "holdfast-dev-"))
    : resolve(options.dataDirectory as string);
  const shape = shapeOf(options, directory);
  const isFleet = options.fleet !== undefined || shape.isFleet === true;
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
  } catch (error) {
    throw unusable(directory, error);
  }
  const places = Array.from({ length: shape.members }, (_, at) => ({
    name: `m${at + 1}`,
    clientPort: shape.basePort + 2 * at,
    peerPort: shape.basePort + 2 * at + 1,
  }));
  const cluster = places.map(({ name, peerPort }) => `${name}=${urlOf(peerPort)}`).join(",");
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
      ...["--bootstrap-expect", String(shape.members), "--dead-after", DEAD_AFTER],
    ];
    const bootstrap = ["--initial-cluster", cluster, "--initial-cluster-token", "holdfast-dev"];
    const flags = [
      ...(isFleet ? agent : []),
      ...["--name", place.name, "--data-dir", dataDirectory],
      ...["--listen-client-urls", urlOf(place.clientPort)],
      ...["--advertise-client-urls", urlOf(place.clientPort)],
      ...["--listen-peer-urls", urlOf(place.peerPort)],
      ...["--initial-advertise-peer-urls", urlOf(place.peerPort)],
      ...(isFleet ? [] : bootstrap),
      ...options.memberFlags,
    ];
    return { ...place, dataDirectory, logFile: `${dataDirectory}.log`, flags };
  });
  const endpoints = members.map(({ clientPort }) => `127.0.0.1:${clientPort}`).join(",");
  return { directory, isTemporary, isFleet, members, endpoints, basePort: shape.basePort };
}

/** Stores the member count and the ports in the directory for later runs. Throws PlanError. */
export function keepPlan({ directory, members, basePort, isFleet }: Plan): void {
  const shape: Shape = { members: members.length, basePort, ...(isFleet && { isFleet }) };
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

function shapeOf({ members, basePort }: DevOptions, directory: string): Shape {
  const path = join(directory, STATE_FILE);
  if (!existsSync(path)) {
    return { members: members ?? MEMBERS_DEFAULT, basePort: basePort ?? BASE_PORT_DEFAULT };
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
    const { members, basePort, isFleet } = JSON.parse(readFileSync(path, "utf8")) as Partial<Shape>;
    if (Number.isInteger(members) && Number.isInteger(basePort)) {
      return {
        members: members as number,
        basePort: basePort as number,
        ...(isFleet && { isFleet }),
      };
    }
  } catch {
    // An unreadable file gets the same error as invalid contents, below.
  }
  throw new PlanError(`${path} is damaged: remove it and give --members and --base-port again`);
}
