export {
  DiskCrashed,
  type DiskImage,
  SimulatedDisk,
  type Flip,
} from "./disk.ts";
export { ModelStore } from "./model-store.ts";
export { type Recorded, type RecordedEvent, WatchRecorder } from "./watch-recorder.ts";
export { connectionPair, PairedConnection } from "./connection-pair.ts";
export {
  literalBlock,
  type RawFrame,
  rawFrame,
  readFrames,
  settings,
  uint32,
} from "./http2-frames.ts";
export { httpRequest } from "./http-request.ts";
export { fakeLogger } from "./logger.ts";
export { ManualTime } from "./manual-time.ts";
export type { LinkConditions } from "./network-fabric.ts";
export {
  type NetworkEvent,
  SimulatedNetwork,
} from "./simulated-network.ts";
export { SimulatedProcess } from "./simulated-process.ts";
export { Http2Recorder } from "./http2-recorder.ts";
export { plainHasher } from "./passwords.ts";
