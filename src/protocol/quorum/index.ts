export { chooseSuccessor, othersNeeded, REPLICAS_MAX, restartRank } from "./member-rules.ts";
export { quorumSize } from "./quorum-size.ts";
export {
  fatalZones,
  type ZonedVoter,
  type ZoneTolerance,
  zoneTolerance,
} from "./zone-tolerance.ts";
