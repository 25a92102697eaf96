import assert from "node:assert/strict";
import { test } from "node:test";
import { promisify } from "node:util";

import * as grpc from "@grpc/grpc-js";

import { ClusterBinding, type ClusterIdentity } from "../src/cluster-binding.js";
import { answering, connectTo, type Script } from "./fake-socket.js";
import { open } from "./session-node.js";

const REAL = { cluster: "real" };
const STRANGERS: ClusterIdentity[] = [{ cluster: "new" }, { cluster: "new", replaces: "another" }];
const RESTORED = { cluster: "new", replaces: "real" };
const quiet = () => undefined;

test("a client stays until every endpoint belongs to the cluster that replaces its own", () => {
  const binding = new ClusterBinding(["a", "b"], quiet);
  const after = (endpoint: string, identity: ClusterIdentity) => {
    binding.observe(endpoint, identity);
    return binding.id;
  };
  assert.deepEqual(
    [after("a", REAL), after("a", RESTORED), after("advertised", RESTORED), after("b", { cluster: "new" })],
    ["real", "real", "real", "new"],
  );
});

test("over the WebSocket, a client moves only to a cluster that replaces its own", async (t) => {
  let identity: ClusterIdentity = REAL;
  const node: Script = (frame, socket) => {
    if (frame.hello) socket.reply(identity);
    answering({ message: { version: "1" }, status: {} })(frame, socket);
  };
  const { client, socket } = connectTo(t, [node], { log: quiet });
  await client.kv.set("k", "v");
  socket().close();
  const refusal = { name: "TroupeError", code: "UNAVAILABLE", message: /new, .* real; .*restart the client/ };
  for (identity of STRANGERS) await assert.rejects(client.kv.set("k", "v", { timeoutMs: 500 }), refusal);
  identity = RESTORED;
  assert.equal(await client.kv.set("k", "v"), 1n);
});

test("over gRPC, a client moves only to a cluster that replaces its own", async (t) => {
  let identity: ClusterIdentity = REAL;
  const handle = (call: grpc.ServerDuplexStream<Buffer, Buffer>) => {
    const metadata = new grpc.Metadata();
    metadata.set("troupe-cluster", identity.cluster);
    if (identity.replaces) metadata.set("troupe-replaces", identity.replaces);
    const [meant = identity.cluster] = call.metadata.get("troupe-cluster");
    if (meant !== identity.cluster) return void call.emit("error", { code: grpc.status.UNAVAILABLE, metadata });
    call.sendMetadata(metadata);
    call.write(Buffer.alloc(0));
    call.end();
  };
  const server = new grpc.Server();
  const same = (bytes: Buffer) => bytes;
  server.register("/troupe.kv.v1.KvService/List", handle, same, same, "bidi");
  const port = await promisify(server.bindAsync.bind(server))("127.0.0.1:0", grpc.ServerCredentials.createInsecure());
  t.after(() => server.forceShutdown());
  const { kv } = open(t, { endpoints: `127.0.0.1:${port}`, log: quiet });
  await kv.list().next();
  for (identity of STRANGERS) await assert.rejects(kv.list("", { timeoutMs: 1000 }).next(), { code: "UNAVAILABLE" });
  identity = RESTORED;
  assert.equal((await kv.list().next()).done, true);
});
