/** The rows of the comparison, and a choice of them that has every pair of values. */
import { Prng } from "#base";

export const CHOICES = {
  fault: [
    "stop",
    "kill",
    "cut",
    "link",
    "firewall",
    "egress",
    "loss",
    "freeze",
    "hiccup",
    "corrupt",
    "blackout",
    "stall",
    "two",
    "crowd",
  ],
  role: ["leader", "follower"],
  endpoints: ["one", "other", "all", "service"],
  library: ["go", "go-grpc", "jetcd", "grpcio", "etcd3", "gateway", "kubernetes"],
  credentials: ["none", "certificate", "password", "expired"],
} as const;

export type Row = { readonly [Name in keyof typeof CHOICES]: (typeof CHOICES)[Name][number] };

function isPossible({ fault, role, endpoints, library, credentials }: Row): boolean {
  if ((fault === "link" || fault === "crowd") && role === "leader") return false;
  if (library !== "kubernetes") return true;
  return ["one", "other"].includes(endpoints) && ["none", "certificate"].includes(credentials);
}

function allRows(): Row[] {
  let rows: Partial<Row>[] = [{}];
  for (const [name, values] of Object.entries(CHOICES)) {
    rows = rows.flatMap((row) => values.map((value) => ({ ...row, [name]: value })));
  }
  return (rows as Row[]).filter(isPossible);
}

export const ROWS: readonly Row[] = allRows();

export function nameOf(row: Row): string {
  return Object.values(row).join(":");
}

export function rowNamed(name: string): Row | undefined {
  return ROWS.find((row) => nameOf(row) === name);
}

export function pairsOf(row: Row): string[] {
  const values = Object.values(row);
  return values.flatMap((value, at) => values.slice(at + 1).map((other) => `${value}+${other}`));
}

/** Rows that have all the pairs that `done` lacks. Those that add the most come first. */
export function chooseRows(seed: number, done: readonly Row[]): Row[] {
  const random = new Prng(seed);
  const covered = new Set(done.flatMap(pairsOf));
  const candidates = ROWS.map((row) => ({ row, pairs: pairsOf(row) }));
  const chosen: Row[] = [];
  for (;;) {
    // The pairs of a fault and a library are the most numerous, so every row should add one.
    const gains = candidates.map(({ row, pairs }) => {
      const bonus = covered.has(`${row.fault}+${row.library}`) ? 0 : pairs.length;
      return bonus + pairs.filter((pair) => !covered.has(pair)).length;
    });
    const best = Math.max(...gains);
    if (best === 0) return chosen;
    const { row, pairs } = random.pick(candidates.filter((_, at) => gains[at] === best));
    chosen.push(row);
    for (const pair of pairs) covered.add(pair);
  }
}
