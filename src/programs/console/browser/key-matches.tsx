/** Lists the keys under a prefix whose names contain a text. */
import type { Key } from "../api.ts";
import { keyText, numberText, plural } from "./format.tsx";
import { showSelected } from "./key-list.tsx";
import { Await, CutShort, useLoad } from "./loading.tsx";
import { Link, urlOf } from "./router.tsx";

const MATCHES_FIRST = 100;
/** Each further search starts over, so that all matches are current. This bounds the total cost. */
const MATCHES_GROWTH = 4;

interface MatchesProps {
  readonly prefix: Key;
  readonly contains: Key;
  /** The search pauses at this many matches; 0 = the default. */
  readonly limit: number;
  readonly revision: number;
  readonly selected: Key | undefined;
  readonly tick: number;
}

export function KeyMatches({ prefix, contains, limit, revision, selected, tick }: MatchesProps) {
  const place = { prefix, contains, limit, rev: revision };
  const wanted = limit || MATCHES_FIRST;
  const loaded = useLoad<{ keys: Key[]; searched: number; next: Key | undefined }>(
    place,
    async (ask, show) => {
      let found = { keys: [] as Key[], searched: 0, next: "" as Key | undefined, revision };
      while (found.next !== undefined && found.keys.length < wanted) {
        const request = { prefix, contains, from: found.next, revision: found.revision };
        const step = await ask("search", request);
        const keys = [...found.keys, ...step.keys];
        found = { ...step, keys, searched: found.searched + step.searched };
        show(found);
      }
      return found;
    },
    { tick, isCostly: true },
  );
  const further = urlOf("/keys", { ...place, key: selected, limit: wanted * MATCHES_GROWTH });
  return (
    <Await loaded={loaded}>
      {({ keys, searched, next }) => (
        <div>
          <p class="body muted" role="status">
            Found {numberText(keys.length)} in {plural(searched, "key")}.
          </p>
          {next !== undefined && (
            <CutShort>
              {keys.length < wanted ? "Searching…" : <Link to={further}>Search further</Link>}
            </CutShort>
          )}
          <nav class="rows" aria-label="Matching keys">
            {keys.map((key) => (
              <Link
                key={key}
                class="row"
                title={keyText(key)}
                aria-current={key === selected}
                to={urlOf("/keys", { ...place, key })}
              >
                <span ref={key === selected ? showSelected : null}>{keyText(key)}</span>
              </Link>
            ))}
          </nav>
        </div>
      )}
    </Await>
  );
}
