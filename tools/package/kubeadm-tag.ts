/**
 * Prints the tag of the image for kubeadm, such as 3.7.1-holdfast.0.9.0.
 *
 * kubeadm reads the tag as etcd's semantic version. It chooses flags by it, and an upgrade never
 * moves to a lower one. This form sorts after etcd's own tags up to that version (3.7.1-0), and
 * by number among Holdfast's releases.
 */
import {
  HOLDFAST_VERSION,
  MINOR_VERSION_DEFAULT,
  serverVersionOf,
} from "../../src/programs/server/config/versions.ts";

console.log(`${serverVersionOf(MINOR_VERSION_DEFAULT)}-holdfast.${HOLDFAST_VERSION}`);
