/**
 * Checks that this host's containers and bridge have addresses in the subnet that the subnet.env
 * file specifies.
 */
import { errorText } from "#base";
import {
  attempt,
  type Cidr,
  contains,
  FormatError,
  JsonFields,
  listSubnets,
  parseAddress,
  parseSubnetFile,
  required,
  type Subnets,
} from "#subnet-store";
import { hasPorts, isSubnetInUse } from "../kernel/containers.ts";
import type { KernelState } from "../kernel/kernel.ts";
import type { Files } from "./ports.ts";
import type { Problems } from "./problems.ts";

const ADVICE = "This cell must be restarted. Flannel is out of sync with";

export interface HostCheckOptions {
  readonly subnetFile: string;
  readonly bridge: string;
  /** The path of Cloud Foundry's container list: a JSON object whose values each have an "ip". */
  readonly metadataFile: string | undefined;
}

function parseContainers(text: string): Cidr[] {
  if (text.trim() === "") return [];
  const containers = JsonFields.parse(text, "the file");
  return containers.unknownNames.map((handle) => {
    const ip = containers.object(handle)?.read("ip", "an IP address", (one) => parseAddress(one));
    return required(ip, `the ip of container ${JSON.stringify(handle)}`);
  });
}

export class HostCheck {
  /** The subnets that subnet.env listed at the last check. */
  subnets: Subnets | undefined;
  readonly #files: Files;
  readonly #problems: Problems;
  readonly #options: HostCheckOptions;
  #containers: readonly Cidr[] = [];
  #metadataFailures = 0;
  #metadataError: string | undefined;

  constructor(files: Files, problems: Problems, options: HostCheckOptions) {
    this.#files = files;
    this.#problems = problems;
    this.#options = options;
  }

  isInUse(state: KernelState, underlay: string, { v4 }: Subnets): boolean {
    const isListed = this.#containers.some((address) => contains(v4, address));
    return isListed || isSubnetInUse(state, { bridge: this.#options.bridge, underlay }, v4);
  }

  async readContainers(): Promise<void> {
    const { metadataFile } = this.#options;
    if (metadataFile === undefined) return;
    try {
      this.#containers = parseContainers((await this.#files.read(metadataFile)) ?? "");
      this.#metadataFailures = 0;
      this.#metadataError = undefined;
    } catch (error) {
      // Report only repeated failures. The file is rewritten in place, so one read may see half of
      // it.
      this.#metadataFailures += 1;
      if (this.#metadataFailures > 1) this.#metadataError = `${metadataFile}: ${errorText(error)}`;
    }
  }

  async run(state: KernelState): Promise<void> {
    const { subnetFile, bridge } = this.#options;
    const subnets = await this.#readSubnetFile();
    if (typeof subnets === "string") {
      this.#problems.set("subnet-file", `cannot read ${subnetFile}: ${subnets}`);
      return;
    }
    this.subnets = subnets;
    this.#problems.set("subnet-file", undefined);
    const isOutside = (cidr: Cidr): boolean =>
      listSubnets(subnets).some((own) => own.family === cidr.family && !contains(own, cidr));
    const named = `${subnetFile} has ${subnets.v4.text}`;
    await this.readContainers();
    const stray = this.#containers.find(isOutside);
    this.#problems.set(
      "containers-outside-subnet",
      stray
        ? `${ADVICE} current containers: ${named}, a container has ${stray.address}`
        : this.#metadataError,
    );
    const link = hasPorts(state, bridge)
      ? state.links.find(({ name }) => name === bridge)
      : undefined;
    const wrong = link?.addresses.find(({ network }) => isOutside(network));
    this.#problems.set(
      "bridge-mismatch",
      wrong && `${ADVICE} the local bridge: ${named}, ${bridge} has ${wrong.network.text}`,
    );
  }

  /**
   * Returns the subnets in subnet.env, or an error message if the file is unreadable or invalid.
   */
  async #readSubnetFile(): Promise<Subnets | string> {
    const text = await this.#files
      .read(this.#options.subnetFile)
      .catch((error: unknown) => new FormatError(errorText(error)));
    if (text === undefined) return "no such file or directory";
    const subnets = typeof text === "string" ? attempt(() => parseSubnetFile(text)) : text;
    return subnets instanceof FormatError ? subnets.message : subnets;
  }
}
