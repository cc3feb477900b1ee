/** systemd's side of NOTIFY_SOCKET, played by Python: Node cannot bind a Unix datagram socket. */
import { spawnSync } from "node:child_process";
import type { TestContext } from "node:test";
import { Background } from "./process.ts";

const LISTENER = `
import json, socket, struct, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
s.bind(sys.argv[1].replace("@", "\\0", 1))
print(flush=True)
while True:
    data, ancillary, _, _ = s.recvmsg(4096, 64)
    pid = struct.unpack("iII", ancillary[0][2])[0]
    print(json.dumps({"pid": pid, "text": data.decode()}), flush=True)
`;

export interface Datagram {
  /** The sender, as the kernel reports it. */
  readonly pid: number;
  readonly text: string;
}

/** Why a test that needs the socket is skipped, or false. */
export function notifySocketMissing(): string | false {
  return spawnSync("python3", ["--version"]).status === 0 ? false : "python3 is not installed";
}

/** `address` is a path or "@name". */
export async function listenAsSystemd(t: TestContext, address: string) {
  const listener = new Background("python3", ["-c", LISTENER, address]);
  t.after(() => listener.end("SIGKILL"));
  await listener.until((stdout) => stdout !== "", 60_000);
  const received = (): Datagram[] => {
    return listener.stdout
      .split("\n")
      .slice(1, -1)
      .map((line) => JSON.parse(line) as Datagram);
  };
  const until = async (count: number): Promise<Datagram[]> => {
    await listener.until(() => received().length >= count, 60_000);
    return received();
  };
  return { received, until };
}
