/** The views of guards, subnets and the fleet. */
import type { FleetView, SubnetsView } from "../api.ts";
import { capitalized, durationText, keyText, plural } from "./format.tsx";
import { Await, useCall } from "./loading.tsx";
import { Badge, Card, Empty, PrefixForm, Prose, Table, type ViewProps } from "./parts.tsx";

const LIVE = { everyMs: 2_000 };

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
