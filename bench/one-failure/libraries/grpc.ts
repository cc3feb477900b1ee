/** A program with a gRPC channel that knows nothing of etcd. Messages pass through it as hex. */
import { type DescMethod, fromBinary, fromJson, toBinary, toJson } from "@bufbuild/protobuf";
import { Auth } from "../../../test/process/contract/gen/etcdserverpb/auth_pb.ts";
import { KV } from "../../../test/process/contract/gen/etcdserverpb/kv_pb.ts";
import { Lease } from "../../../test/process/contract/gen/etcdserverpb/lease_pb.ts";
import { Watch } from "../../../test/process/contract/gen/etcdserverpb/watch_pb.ts";
import { Lock } from "../../../test/process/contract/gen/v3lockpb/v3lock_pb.ts";
import type { Method, Reply, Transport } from "./bare-client.ts";
import type { Send } from "./program.ts";

const METHODS: Readonly<Record<Method, DescMethod>> = {
  "kv/put": KV.method.put,
  "kv/range": KV.method.range,
  "lease/grant": Lease.method.leaseGrant,
  "lease/keepalive": Lease.method.leaseKeepAlive,
  "lock/lock": Lock.method.lock,
  "auth/authenticate": Auth.method.authenticate,
  watch: Watch.method.watch,
};

export function grpcTransport(send: Send): Transport {
  return ({ method, body, deadlineMs = 0, repeatMs = 0 }, token, onReply) => {
    const { parent, name, input, output, methodKind } = METHODS[method];
    const request = Buffer.from(toBinary(input, fromJson(input, body))).toString("hex");
    const words = [`/${parent.typeName}/${name}`, token, request];
    const command =
      methodKind === "unary" ? ["call", ...words, deadlineMs] : ["stream", ...words, repeatMs];
    return send(command, (hex) => {
      const message = fromBinary(output, Buffer.from(hex, "hex"));
      onReply(toJson(output, message, { useProtoFieldName: true }) as Reply);
    });
  };
}
