import type { PatternContext } from "./patterns/context.ts";
import type { Releases } from "./releases.ts";
import type { Sweepers } from "./sweeper.ts";

/** The part of a client that locks and elections use. */
export interface RecipeClient extends PatternContext {
  readonly releases: Releases;
  readonly sweepers: Sweepers;
}
