/** The view of leases, locks and elections. */
import type { Key, LeasesView, QueueView } from "../api.ts";
import { directoryOf, durationText, keyText, numberText, plural } from "./format.tsx";
import { Await, useCall } from "./loading.tsx";
import { Card, Empty, Excerpt, Table, type ViewProps } from "./parts.tsx";
import { countOf, Link, urlOf } from "./router.tsx";

function KeyLink({ path }: { path: Key }) {
  return (
    <Link class="mono block" to={urlOf("/keys", { prefix: directoryOf(path), key: path })}>
      {keyText(path)}
    </Link>
  );
}

export function Leases({ params }: ViewProps) {
  const page = countOf(params.page);
  return (
    <Await loaded={useCall("leases", { page }, { everyMs: 2_000, isCostly: true })}>
      {(view) => (
        <>
          <Locks
            locks={view.queues.filter(({ kind }) => kind === "lock")}
            isWhole={view.omitted === undefined}
          />
          <Elections elections={view.queues.filter(({ kind }) => kind === "election")} />
          <LeaseTable view={view} page={page} />
        </>
      )}
    </Await>
  );
}

const BLOCKED = "None: an older key under this name is first";

function Locks({ locks, isWhole }: { locks: readonly QueueView[]; isWhole: boolean }) {
  const rows = locks.map(({ name, first, isBlocked, contenders }) => [
    <strong>{keyText(name)}</strong>,
    <span class="wrap">{isBlocked ? BLOCKED : `lease ${first.slice(name.length + 1)}`}</span>,
    isBlocked ? contenders : contenders - 1,
    <KeyLink path={first} />,
  ]);
  return (
    <Card title="Locks">
      {rows.length === 0 ? (
        <Empty
          title={isWhole ? "No locks are held" : "No locks were found"}
          text="Take one with `holdfast ctl lock NAME`."
        />
      ) : (
        <Table label="Locks" head={["Name", "Holder", "Waiting", "Oldest key"]} rows={rows} />
      )}
    </Card>
  );
}

function Elections({ elections }: { elections: readonly QueueView[] }) {
  if (elections.length === 0) return null;
  const rows = elections.map(({ name, first, isBlocked, excerpt, contenders }) => [
    <strong>{keyText(name)}</strong>,
    <span class="wrap">{isBlocked ? BLOCKED : <Excerpt text={excerpt} />}</span>,
    contenders,
    <KeyLink path={first} />,
  ]);
  const note = "Their keys look alike. In an election, the oldest key is the leader's.";
  return (
    <Card title="Elections and service registrations" tools={<span class="muted">{note}</span>}>
      <Table label="Elections" head={["Name", "Oldest value", "Keys", "Oldest key"]} rows={rows} />
    </Card>
  );
}

function LeaseTable({
  view: { total, pageSize, leases },
  page,
}: {
  view: LeasesView;
  page: number;
}) {
  const tools = [
    <span class="muted">{plural(total, "lease")}</span>,
    page > 0 && <Link to={urlOf("/leases", { page: page - 1 })}>Previous</Link>,
    (page + 1) * pageSize < total && <Link to={urlOf("/leases", { page: page + 1 })}>Next</Link>,
  ];
  const rows = leases.map(({ id, ttlSeconds, grantedSeconds, keys, keyCount }) => [
    <span class="mono">{id}</span>,
    <>
      <progress value={ttlSeconds} max={grantedSeconds} aria-label="Time left" />
      {durationText(ttlSeconds)} <span class="muted">of {durationText(grantedSeconds)}</span>
    </>,
    keyCount ? (
      <>
        {keys.map((path) => (
          <KeyLink path={path} />
        ))}
        {keyCount > keys.length && `and ${numberText(keyCount - keys.length)} more`}
      </>
    ) : (
      <span class="muted">none</span>
    ),
  ]);
  return (
    <Card title="Leases" tools={tools}>
      {rows.length === 0 ? (
        <Empty title="No leases" text="Grant one with `holdfast ctl lease grant 60`." />
      ) : (
        <Table label="Leases" head={["ID", "Time left", "Keys"]} rows={rows} />
      )}
    </Card>
  );
}
