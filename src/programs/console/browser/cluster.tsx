/** The cluster view: health, what to do about it, members and charts. */
import { humanBytes } from "#base/human-bytes";
import { PRIORITY_DEFAULT } from "#base/limits";
import type { ClusterView, MemberView } from "../api.ts";
import { Chart } from "./chart.tsx";
import { durationText, numberText } from "./format.tsx";
import { Incident, Role, Zones } from "./incident.tsx";
import { Await, useCall } from "./loading.tsx";
import { Badge, Card, Table, type Tone, type ViewProps } from "./parts.tsx";
import { changeOf, Confirm, openDialog } from "./writing.tsx";

const CERTIFICATE_WARNING_SECONDS = 30 * 86_400;

export function Cluster({ allowsWrites, identity }: ViewProps) {
  const loaded = useCall("cluster", {}, { everyMs: 2_000 });
  return (
    <Await loaded={loaded}>
      {(cluster) => (
        <>
          <p class={`summary ${cluster.tone}`} role="status">
            {cluster.summary}
          </p>
          {cluster.incidents.slice(0, 1).map((incident) => (
            <Incident incident={incident} />
          ))}
          {cluster.zones.flatMap(({ hosts }) => hosts).length > 1 && (
            <Zones zones={cluster.zones} />
          )}
          {cluster.incidents.slice(1).map((incident) => (
            <Incident incident={incident} />
          ))}
          <Figures cluster={cluster} />
          <Members
            members={cluster.members}
            mayMoveLeader={allowsWrites && identity?.isRoot === true}
          />
          <Chart
            title="Request latency, p99 in ms"
            samples={cluster.samples}
            lines={[
              ["Reads", "readMs"],
              ["Writes", "writeMs"],
            ]}
          />
          <div class="pair">
            <Chart
              title="Operations per second"
              samples={cluster.samples}
              lines={[
                ["Reads", "readsPerSecond"],
                ["Writes", "writesPerSecond"],
              ]}
            />
            <Chart
              title="Disk latency, p99 in ms"
              samples={cluster.samples}
              lines={[
                ["WAL fsync", "fsyncMs"],
                ["Commit", "commitMs"],
              ]}
            />
          </div>
        </>
      )}
    </Await>
  );
}

function Figures({ cluster }: { cluster: ClusterView }) {
  const { atMs, keys, revision, alarms, backupAtMs, restorable, members } = cluster;
  const figures: [string, string, Tone?][] = [
    ["Keys", numberText(keys)],
    ["Revision", numberText(revision)],
    ["Alarms", alarms.join(", ") || "None", alarms.length > 0 ? "error" : "plain"],
  ];
  if (backupAtMs !== undefined) {
    const age = `${durationText((atMs - backupAtMs) / 1000)} ago`;
    figures.push(["Last backup", backupAtMs === 0 ? "None" : age]);
  }
  if (restorable !== undefined) {
    const { oldestMs, continuousSinceMs, newestMs } = restorable;
    const [oldest, since, newest] = [oldestMs, continuousSinceMs, newestMs].map((timeMs) =>
      durationText((atMs - timeMs) / 1000),
    );
    figures.push(["Every revision restorable", `${since} to ${newest} ago`]);
    if (oldestMs < continuousSinceMs) figures.push(["Oldest snapshot", `${oldest} ago`]);
  }
  const expiries = members.flatMap(({ certificateExpiresMs }) => certificateExpiresMs ?? []);
  if (expiries.length > 0) {
    const seconds = (Math.min(...expiries) - atMs) / 1000;
    const text = seconds > 0 ? `in ${durationText(seconds)}` : "Expired";
    const tone = seconds < CERTIFICATE_WARNING_SECONDS ? "error" : "plain";
    figures.push(["First certificate expiry", text, tone]);
  }
  return (
    <dl class="figures">
      {figures.map(([name, value, tone]) => (
        <div class="card">
          <dt>{name}</dt>
          <dd class={tone === "error" ? "error" : ""}>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

function Members(props: { members: readonly MemberView[]; mayMoveLeader: boolean }) {
  const { members, mayMoveLeader } = props;
  const hasZones = members.some(({ zone }) => zone !== undefined);
  const hasPriorities = members.some(
    ({ leaderPriority = PRIORITY_DEFAULT }) => leaderPriority !== PRIORITY_DEFAULT,
  );
  const hasPeers = members.length > 1;
  const place = [...(hasZones ? ["Zone"] : []), ...(hasPeers ? ["Round trip to"] : [])];
  const priority = hasPriorities ? ["Priority"] : [];
  const head = ["Name", "Role", "Release", ...priority, "Lag", ...place, "Database size"];
  const rows = members
    .toSorted((a, b) => a.name.localeCompare(b.name))
    .map((member) => [
      <span title={`ID ${member.id}, peer URLs ${member.peerUrls.join(", ")}`}>
        <strong>{member.name}</strong>
        {member.clientUrls.map((url) => (
          <small class="block muted">{url}</small>
        ))}
      </span>,
      <>
        <Role role={member.role} />
        {member.isLeaderHeld && <Badge tone="warning">held by move-leader</Badge>}
        {member.alarms.map((alarm) => (
          <Badge tone="error">{alarm}</Badge>
        ))}
      </>,
      <Release member={member} />,
      ...(hasPriorities ? [numberText(member.leaderPriority)] : []),
      member.lagSeconds === undefined ? numberText(member.lagEntries) : `${member.lagSeconds} s`,
      ...(hasZones ? [member.zone] : []),
      ...(hasPeers ? [member.roundTrips.toSorted().join(", ") || undefined] : []),
      <Size member={member} />,
      ...(mayMoveLeader
        ? [
            member.role === "follower" && (
              <button
                type="button"
                class="small"
                onClick={() => openDialog(<MoveLeaderDialog {...{ member, hasPriorities }} />)}
              >
                Make leader
              </button>
            ),
          ]
        : []),
    ]);
  return (
    <Card title="Members">
      <Table label="Members" head={mayMoveLeader ? [...head, "Actions"] : head} rows={rows} />
    </Card>
  );
}

function MoveLeaderDialog(props: { member: MemberView; hasPriorities: boolean }) {
  const { id, name } = props.member;
  return (
    <Confirm
      title={`Make ${name} the leader?`}
      verb="Move leader"
      action={changeOf("moveLeader", { id }, () => `${name} became the leader.`)}
    >
      <p>Writes pause briefly while leadership is transferred.</p>
      {props.hasPriorities && (
        <p>
          Leader priorities then have no effect until the next election, or until{" "}
          <code>holdfast ctl member priority --release</code>.
        </p>
      )}
    </Confirm>
  );
}

function Release({ member: { release, version } }: { member: MemberView }) {
  if (release === undefined) return <>{version === undefined ? "–" : `etcd API ${version}`}</>;
  return (
    <>
      {release}
      {version !== undefined && <small class="block muted">etcd API {version}</small>}
    </>
  );
}

function Size({ member }: { member: MemberView }) {
  const { name, dbBytes, quotaBytes, quotaUsedBytes } = member;
  if (dbBytes === undefined) return <>–</>;
  if (!quotaBytes || quotaUsedBytes === undefined) return <>{humanBytes(dbBytes)}</>;
  return (
    <>
      <progress value={quotaUsedBytes} max={quotaBytes} aria-label={`Quota used by ${name}`} />
      {humanBytes(quotaUsedBytes)} <span class="muted">of {humanBytes(quotaBytes)}</span>
      <small class="block muted">{humanBytes(dbBytes)} on disk</small>
    </>
  );
}
