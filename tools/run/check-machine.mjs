/** Runs before `npm start`, whose `exec` would fail on Windows without saying why. */
import { serverObstacle, THIS_MACHINE } from "../build/requirements.mjs";
import { fail } from "../build/setup.mjs";

const obstacle = serverObstacle(THIS_MACHINE);
if (obstacle !== undefined) fail(obstacle);
