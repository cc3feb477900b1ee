/** Lists the keys under a prefix whose names contain a text, one step of the search at a time. */
import type { Key } from "../api.ts";
import { useCall } from "./client.tsx";
import { keyText, plural } from "./format.tsx";
import { Await } from "./parts.tsx";
import { Link, urlOf } from "./router.tsx";

interface MatchesProps {
  readonly prefix: Key;
  readonly contains: Key;
  readonly from: Key;
  readonly revision: number;
  readonly selected: Key | undefined;
}

export function KeyMatches({ prefix, contains, from, revision, selected }: MatchesProps) {
  const place = { prefix, contains, rev: revision };
  return (
    <Await loaded={useCall("search", { prefix, contains, from, revision })}>
      {({ keys, searched, next }) => (
        <div>
          <p class="body muted" role="status">
            Found {keys.length} in {plural(searched, "key")}.{" "}
            {next !== undefined && (
              <Link to={urlOf("/keys", { ...place, from: next })}>Search further</Link>
            )}
          </p>
          <nav class="rows" aria-label="Matching keys">
            {keys.map((key) => (
              <Link
                key={key}
                class="row"
                title={keyText(key)}
                aria-current={key === selected}
                to={urlOf("/keys", { ...place, from, key })}
              >
                <span>{keyText(key)}</span>
              </Link>
            ))}
          </nav>
        </div>
      )}
    </Await>
  );
}
