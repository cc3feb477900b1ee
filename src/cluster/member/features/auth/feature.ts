/** Authentication: passwords and tokens. Users and roles are replicated state, in state/auth. */
import { STORED_FEATURES } from "#apply";
import { gauge } from "#prometheus";
import type { Core } from "../../core/core.ts";
import type { Feature } from "../../core/feature.ts";
import { AuthService, type MemberAuth } from "./auth-service.ts";

export function openAuth(core: Core): Feature<MemberAuth> {
  const auth = new AuthService({ ...core, auth: core.owner.auth });
  return {
    service: auth,
    stored: STORED_FEATURES.auth,
    tick: (nowMs) => auth.tick(nowMs),
    storeReplaced: (previous) => auth.storeReplaced(previous.machine.auth),
    close: undefined,
    findings: undefined,
    metrics: () => [
      gauge(
        "etcd_debugging_auth_revision",
        "Revision of the users and roles.",
        () => auth.store.revision,
      ),
    ],
    applied: ({ operation }) => {
      if (operation.kind !== "auth") return;
      auth.applied(operation.auth, core.state.current.machine.appliedIndex);
    },
  };
}
