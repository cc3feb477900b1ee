import type { Kv } from "./kv.ts";
import type { PatternContext } from "./patterns/context.ts";
import type { Releases } from "./releases.ts";
import type { Sweepers } from "./sweeper.ts";

/** The part of a client that locks, elections and live maps use. */
export interface RecipeClient extends PatternContext {
  readonly kv: Kv;
  readonly releases: Releases;
  readonly sweepers: Sweepers;
}
