/** The site's name server. It knows hN.test, and can fail for one host. */
import { createSocket } from "node:dgram";
import { once } from "node:events";

/** `gone` says that no name exists, and `wrong` answers with an address that nobody has. */
export type DnsFault = "slow" | "hung" | "gone" | "wrong";

const SLOW_MS = 2_000;
const HEADER_BYTES = 12;
const TYPE_A = 1;
const NO_SUCH_NAME = 3;

function responseTo(query: Buffer, fault: DnsFault | undefined): Buffer {
  const nameEnd = query.indexOf(0, HEADER_BYTES);
  const [, host] = /^.h(\d+).test$/.exec(query.toString("latin1", HEADER_BYTES, nameEnd)) ?? [];
  const exists = host !== undefined && fault !== "gone";
  const hasAddress = exists && query.readUInt16BE(nameEnd + 1) === TYPE_A;
  const header = [
    0x81,
    0x80 | (exists ? 0 : NO_SUCH_NAME),
    0,
    1,
    0,
    Number(hasAddress),
    0,
    0,
    0,
    0,
  ];
  // It points to the question's name, and has a TTL of 0.
  const record = [0xc0, HEADER_BYTES, 0, TYPE_A, 0, 1, 0, 0, 0, 0, 0, 4];
  const address = [10, 0, 0, fault === "wrong" ? 250 : Number(host)];
  return Buffer.concat([
    query.subarray(0, 2),
    Buffer.from(header),
    query.subarray(HEADER_BYTES, nameEnd + 5),
    Buffer.from(hasAddress ? [...record, ...address] : []),
  ]);
}

/** `faults` has the present fault for each host that meets one. */
export async function startDns(faults: ReadonlyMap<number, DnsFault>): Promise<void> {
  const socket = createSocket("udp4", (query, { address, port }) => {
    const fault = faults.get(Number(address.split(".")[3]));
    const respond = (): void => socket.send(responseTo(query, fault), port, address);
    if (fault !== "hung") setTimeout(respond, fault === "slow" ? SLOW_MS : 0);
  });
  await once(socket.bind(53, "10.0.0.254"), "listening");
}
