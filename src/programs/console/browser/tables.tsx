/** The views of leases and locks, guards, subnets and the fleet. */
import type { FleetView, Key, LeasesView, SubnetsView } from "../api.ts";
import { useCall } from "./client.tsx";
import {
  capitalized,
  directoryOf,
  durationText,
  keyOf,
  keyText,
  numberText,
  plural,
} from "./format.tsx";
import { Await, Badge, Card, Empty, Form, Prose, Table, type ViewProps } from "./parts.tsx";
import { Link, navigate, urlOf } from "./router.tsx";

const LIVE = { everyMs: 2_000 };

function KeyLink({ path }: { path: Key }) {
  return (
    <Link class="mono block" to={urlOf("/keys", { prefix: directoryOf(path), key: path })}>
      {keyText(path)}
    </Link>
  );
}

function PrefixForm({ path, label, prefix }: { path: string; label: string; prefix: Key }) {
  return (
    <Form
      key={prefix}
      class="toolbar"
      onSubmit={(field) => navigate(urlOf(path, { prefix: keyOf(field("prefix")) }))}
    >
      <label>
        {label}
        <input name="prefix" defaultValue={keyText(prefix)} placeholder="default" />
      </label>
      <button type="submit">Show</button>
    </Form>
  );
}

export function Leases({ params }: ViewProps) {
  const page = Number(params.page ?? 0);
  return (
    <Await loaded={useCall("leases", { page }, LIVE)}>
      {(view) => (
        <>
          <Card title="Locks and elections">
            {view.locks.length === 0 ? (
              <Empty title="No locks are held" text="Take one with `holdfast ctl lock NAME`." />
            ) : (
              <Table
                label="Locks"
                head={["Name", "Holder", "Waiting", "Key"]}
                rows={view.locks.map(({ name, holder, value, lease, waiters }) => [
                  <strong>{keyText(name)}</strong>,
                  <span class="wrap">{value ?? `lease ${lease}`}</span>,
                  waiters,
                  <KeyLink path={holder} />,
                ])}
              />
            )}
          </Card>
          <LeaseTable view={view} page={page} />
        </>
      )}
    </Await>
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
      <span class="muted">{keyCount === 0 ? "none" : "permission denied"}</span>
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

export function Guards({ params: { prefix = "" } }: ViewProps) {
  return (
    <>
      <PrefixForm path="/guards" label="Registry prefix" prefix={prefix} />
      <Await loaded={useCall("guards", { prefix: keyText(prefix) }, { everyMs: 1_000 })}>
        {({ guards, switchover: last }) => (
          <>
            {last && last.total > 0 && (
              <p class={`notice ${last.confirmed < last.total ? "warning" : "good"}`} role="status">
                <progress value={last.confirmed} max={last.total} aria-label="Switchover" />
                Switchover to revision {last.revision}: {last.confirmed} of{" "}
                {plural(last.total, "guard")} confirmed.
              </p>
            )}
            <Card title="Registered guards">
              {guards.length === 0 ? (
                <Empty
                  title="No guards"
                  text="`holdfast guard` stops a service when its configuration may be stale."
                />
              ) : (
                <Table
                  label="Guards"
                  head={["Name", "Key", "State", "Confirmed revision", "Max. staleness"]}
                  rows={guards.map(({ name, key, state, revision, maxStaleMs, isBehind }) => [
                    <strong>{name}</strong>,
                    <span class="mono">{key}</span>,
                    <Badge tone="plain">{state}</Badge>,
                    <>
                      {revision ?? "–"} {isBehind && <Badge tone="warning">behind</Badge>}
                    </>,
                    maxStaleMs && `${maxStaleMs / 1000} s`,
                  ])}
                />
              )}
            </Card>
          </>
        )}
      </Await>
    </>
  );
}

export function Subnets({ params: { prefix = "" } }: ViewProps) {
  return (
    <>
      <PrefixForm path="/subnets" label="Network prefix" prefix={prefix} />
      <Await loaded={useCall("subnets", { prefix: keyText(prefix) }, LIVE)}>
        {(network) => <Network {...network} />}
      </Await>
    </>
  );
}

function Network({ prefix, config, configError, graceSeconds, leases, malformed }: SubnetsView) {
  const used =
    config && `${config.backend} · ${leases.length} of ${plural(config.capacity, "subnet")} leased`;
  const whyEmpty = configError ?? "no host has a lease";
  const rows = leases.map((lease) => [
    <span class="mono">
      {lease.subnet} {lease.ipv6Subnet}
    </span>,
    <span class="mono">{lease.publicIP}</span>,
    lease.backend,
    lease.ttlSeconds === null ? "reserved" : durationText(lease.ttlSeconds),
    lease.overlaps.length > 0 ? (
      <Badge tone="error">overlaps {lease.overlaps.join(", ")}</Badge>
    ) : (
      <Badge tone={lease.restored ? "warning" : "good"}>
        {lease.restored ? "restored, unconfirmed" : "ok"}
      </Badge>
    ),
  ]);
  return (
    <>
      {configError && leases.length > 0 && <p class="notice error">{configError}</p>}
      {graceSeconds !== null && (
        <p class="notice warning">
          New hosts wait {durationText(graceSeconds)} while leases are restored.
        </p>
      )}
      {malformed.map(({ key, error }) => (
        <p class="notice warning">
          Invalid record {key}: {error}
        </p>
      ))}
      <Card title={config?.network ?? "Network"} tools={<span class="muted">{used}</span>}>
        {rows.length === 0 ? (
          <Empty
            title="No subnets"
            text={`${prefix}: ${whyEmpty}. See \`holdfast subnet --help\`.`}
          />
        ) : (
          <Table
            label="Subnets"
            head={["Subnet", "Host", "Backend", "Expires in", "State"]}
            rows={rows}
          />
        )}
      </Card>
    </>
  );
}

export function Fleet() {
  return (
    <Await loaded={useCall("fleet", {}, LIVE)}>
      {({ fleet }) =>
        fleet ? (
          <Hosts {...fleet} />
        ) : (
          <div class="card">
            <Empty
              title="No fleet"
              text="The members of this cluster do not run under `holdfast agent`."
            />
          </div>
        )
      }
    </Await>
  );
}

function Hosts({ size, healthyVoters, standbys, plan, restart, hosts }: FleetView) {
  const tone = { converged: "good", blocked: "error" }[plan.state] ?? "warning";
  const voters = plural(size, "voter");
  const counts = `${healthyVoters} of ${voters} healthy · ${plural(standbys, "standby")}`;
  return (
    <>
      <p class={`notice ${tone}`} role="status">
        <strong>{capitalized(plan.state)}</strong>
        <Prose text={plan.text} />
      </p>
      {restart && restart.state !== "done" && (
        <p class="notice warning">
          Rolling restart {restart.state}, {plural(restart.pending.length, "host")} to go.{" "}
          {restart.reason}
        </p>
      )}
      <Card title="Hosts" tools={<span class="muted">{counts}</span>}>
        <Table
          label="Hosts"
          head={["Name", "Role", "Health", "Zone", "Version", "Lag", "Note"]}
          rows={hosts.map(
            ({ name, role, health, zone, version, lag, lagSeconds, isDrained, note }) => [
              <strong>{name}</strong>,
              <Badge tone={role === "leader" ? "accent" : "plain"}>{role}</Badge>,
              <Badge tone={health === "healthy" ? "good" : health === "down" ? "error" : "warning"}>
                {health}
              </Badge>,
              zone || undefined,
              version || undefined,
              lagSeconds === undefined ? lag : `${lagSeconds} s`,
              [isDrained && "drained", note].filter(Boolean).join("; ") || undefined,
            ],
          )}
        />
      </Card>
    </>
  );
}
