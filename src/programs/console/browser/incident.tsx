/** The overview of an incident: its causes, and the hosts by zone with their broken links. */
import type { HostView, IncidentView, ZoneView } from "../api.ts";
import { capitalized, plural } from "./format.tsx";
import { Badge, Prose, type Tone } from "./parts.tsx";

const ROLE_TONES: Readonly<Record<string, Tone>> = {
  leader: "accent",
  follower: "plain",
  learner: "plain",
  replica: "plain",
  standby: "plain",
  drained: "plain",
  unreachable: "error",
};

export function Role({ role }: { role: string }) {
  const shown = role === "silent" ? "unreachable" : role;
  return <Badge tone={ROLE_TONES[shown] ?? "warning"}>{shown}</Badge>;
}

export function Zones({ zones }: { zones: readonly ZoneView[] }) {
  return (
    <div class="zones">
      {zones.map(({ name, hosts }) => (
        <section
          class={
            hosts.every(({ role }) => role === "unreachable") ? "card zone error" : "card zone"
          }
        >
          <h2>{name !== "" ? `Zone ${name}` : zones.length > 1 ? "No known zone" : "Hosts"}</h2>
          <ol>
            {hosts.map((host) => (
              <Host host={host} />
            ))}
          </ol>
        </section>
      ))}
    </div>
  );
}

function Host({ host: { name, role, isStalled, cutFrom, history } }: { host: HostView }) {
  return (
    <li class={role === "unreachable" || isStalled ? "host error" : "host"}>
      <strong>{name}</strong> <Role role={role} />
      {isStalled && <Badge tone="error">stalled</Badge>}
      {history !== undefined && (
        <Badge tone={history === 1 ? "accent" : "warning"}>timeline {history}</Badge>
      )}
      {cutFrom.length > 0 && <p class="cut">No link to {cutFrom.join(", ")}</p>}
    </li>
  );
}

export function Incident({ incident: { level, cause, symptoms } }: { incident: IncidentView }) {
  const { member, problem, risk, action } = cause;
  return (
    <div class={`notice ${level === "progress" ? "accent" : level}`}>
      <strong>
        {level === "progress" && "In progress: "}
        <Prose text={member === undefined ? capitalized(problem) : `${member}: ${problem}`} />
      </strong>
      <p>
        Risk: <Prose text={risk} />
      </p>
      <p>
        <b>Next:</b> <Prose text={action} />
      </p>
      {symptoms.length > 0 && (
        <details>
          <summary>{plural(symptoms.length, "symptom")}</summary>
          <ul>
            {symptoms.map((symptom) => (
              <li>{symptom}</li>
            ))}
          </ul>
        </details>
      )}
    </div>
  );
}
