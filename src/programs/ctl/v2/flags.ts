/** Flags that the v2 commands have in addition to the global ones. */
import { goDurationFlag, type FlagSpec, switchFlag, textFlag } from "#cli";

export const V2_FLAGS: readonly FlagSpec[] = [
  textFlag("ca-file", "", "CA bundle for verifying server certificates"),
  textFlag("cert-file", "", "client certificate"),
  textFlag("key-file", "", "private key of --cert-file"),
  textFlag("endpoint", "", "same as --endpoints"),
  { ...textFlag("peers", "", "same as --endpoints"), short: "C" },
  switchFlag("no-sync", "use only the given endpoints, not the cluster's member list"),
  {
    ...textFlag("output", "simple", "output format of the key commands", [
      "simple",
      "extended",
      "json",
    ]),
    short: "o",
  },
  { ...textFlag("username", "", "name[:password]; prompts for a missing password"), short: "u" },
  goDurationFlag("timeout", "2s", "timeout for each request"),
  goDurationFlag(
    "total-timeout",
    "5s",
    "timeout for a key request, and for listing or changing the members",
  ),
];
