/** The events view: elections, membership changes, alarms and repairs, newest first. */
import type { TimelineEvent } from "../api.ts";
import { timeText } from "./format.tsx";
import { Await, useCall } from "./loading.tsx";
import { Badge, Empty, Prose, type Tone } from "./parts.tsx";

const TONES: Readonly<Record<TimelineEvent["kind"], Tone>> = {
  election: "accent",
  membership: "plain",
  fleet: "plain",
  availability: "warning",
  integrity: "warning",
  alarm: "error",
};

export function Events() {
  return (
    <Await loaded={useCall("events", {}, { everyMs: 2_000 })}>
      {({ sinceMs, events }) => (
        <>
          <p class="muted">
            Outages, elections, membership changes and alarms observed since {timeText(sinceMs)},
            and the repairs and fleet decisions that members have recorded.
          </p>
          <section class="card">
            {events.length === 0 && (
              <Empty title="No events" text="Nothing has been observed yet." />
            )}
            <ol class="timeline">
              {events.map(({ at, kind, text, detail }) => (
                <li>
                  <time class="muted" dateTime={at}>
                    {timeText(at)}
                  </time>
                  <span>
                    <Badge tone={TONES[kind]}>{kind}</Badge>
                  </span>
                  <div>
                    <Prose text={text} />
                    {detail && (
                      <p class="muted">
                        <Prose text={detail} />
                      </p>
                    )}
                  </div>
                </li>
              ))}
            </ol>
          </section>
        </>
      )}
    </Await>
  );
}
