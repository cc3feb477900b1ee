/** Runs before `npm start`, whose `exec` would fail on Windows without saying why. */
import { serverUnsupportedReason, THIS_MACHINE } from "../build/requirements.mjs";
import { fail } from "../build/setup.mjs";

const refusal = serverUnsupportedReason(THIS_MACHINE);
if (refusal !== undefined) fail(refusal);
