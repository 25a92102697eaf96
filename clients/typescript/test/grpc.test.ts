import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import dns from "node:dns";
import { appendFileSync, copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { promisify } from "node:util";

import { create, toBinary } from "@bufbuild/protobuf";
import * as grpc from "@grpc/grpc-js";

import { withEnvironment } from "../src/credentials.js";
import { WorkResponseSchema } from "../src/gen/troupe/messaging/v1/worker_pools_pb.js";
import { connect, type ConnectOptions } from "../src/index.js";
import { until } from "./fake-socket.js";

type Call = grpc.ServerDuplexStream<Buffer, Buffer>;

const directory = mkdtempSync(join(tmpdir(), "troupe-"));
process.on("exit", () => rmSync(directory, { recursive: true }));
const file = (name: string) => join(directory, name);

for (const name of ["node", "old", "new"]) {
  const key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", file(`${name}.key`)];
  const subject = ["-subj", `/CN=${name}`, "-addext", "subjectAltName=IP:127.0.0.1"];
  execFileSync("openssl", ["req", "-x509", ...key, ...subject, "-out", file(`${name}.crt`)], { stdio: "ignore" });
}

function serverTls(...clients: string[]): grpc.ServerCredentials {
  const pair = { cert_chain: readFileSync(file("node.crt")), private_key: readFileSync(file("node.key")) };
  const roots = Buffer.concat(clients.map((name) => readFileSync(file(`${name}.crt`))));
  return grpc.ServerCredentials.createSsl(clients.length > 0 ? roots : null, [pair], clients.length > 0);
}

/** Accepts Set, and keeps a Watch or Work open, unless the caller is in `expired`. */
async function serve(t: TestContext, credentials = grpc.ServerCredentials.createInsecure(), address = "127.0.0.1:0") {
  const server = new grpc.Server();
  const callers: string[] = [];
  const expired = new Set<string>();
  const watches: Call[] = [];
  const reject = (call: Call) => call.emit("error", { code: grpc.status.UNAUTHENTICATED, details: "expired" });
  const handle = (call: Call) => {
    const [token] = call.metadata.get("authorization");
    const caller = String(token ?? call.getAuthContext().sslPeerCertificate?.subject.CN);
    callers.push(caller);
    if (expired.has(caller)) return void reject(call);
    if (call.getPath().endsWith("/Work")) {
      return void call.write(Buffer.from(toBinary(WorkResponseSchema, create(WorkResponseSchema, { opened: true }))));
    }
    call.write(Buffer.alloc(0));
    if (call.getPath().endsWith("/Watch")) watches.push(call);
    else call.end();
  };
  const same = (bytes: Buffer) => bytes;
  for (const path of ["kv.v1.KvService/Set", "kv.v1.WatchService/Watch", "messaging.v1.WorkerPoolService/Work"]) {
    server.register(`/troupe.${path}`, handle, same, same, "bidi");
  }
  const port = await promisify(server.bindAsync.bind(server))(address, credentials);
  t.after(() => server.forceShutdown());
  const expire = (caller: string) => {
    expired.add(caller);
    watches.splice(0).forEach(reject);
  };
  return { port, endpoints: `127.0.0.1:${port}`, callers, watches, expire };
}

function open(t: TestContext, options?: ConnectOptions) {
  const client = connect(options);
  t.after(() => client.close());
  return client;
}

test("TLS checks an IP address, and does not send it as the server name", async (t) => {
  const warnings: unknown[] = [];
  process.on("warning", (warning) => warnings.push(warning));
  const { endpoints } = await serve(t, serverTls());
  const ca = readFileSync(file("node.crt"));
  await open(t, { endpoints, tls: { ca } }).kv.set("k", "v");
  assert.deepEqual(warnings, []);
  const other = await serve(t, serverTls(), "127.0.0.2:0");
  const wrong = open(t, { endpoints: `127.0.0.2:${other.port}`, tls: { ca }, timeoutMs: 1000 });
  await assert.rejects(wrong.kv.set("k", "v"), /127\.0\.0\.2 is not in the cert's list/);
});

test("calls and streams go on with a new token, and fail without one", async (t) => {
  const { endpoints, callers, watches, expire } = await serve(t, serverTls());
  const tokenFile = file("token");
  writeFileSync(tokenFile, "\ufefffirst\n");
  const { kv } = open(t, { endpoints, tokenFile, tls: { caFile: file("node.crt") } });
  const watching = (await kv.watch("k"))[Symbol.asyncIterator]().next();
  writeFileSync(tokenFile, "second");
  expire("Bearer first");
  await kv.set("k", "v");
  await until(() => watches.length === 1);
  assert.deepEqual(callers.slice(-2), ["Bearer second", "Bearer second"]);
  expire("Bearer second");
  await assert.rejects(watching, { code: "UNAUTHENTICATED" });
});

test("a new certificate is used once its key has come, and an open stream resumes with it", async (t) => {
  const { endpoints, callers, watches, expire } = await serve(t, serverTls("old", "new"));
  const tls = { caFile: file("node.crt"), certFile: file("user.crt"), keyFile: file("user.key") };
  copyFileSync(file("old.crt"), tls.certFile);
  copyFileSync(file("old.key"), tls.keyFile);
  const logged: string[] = [];
  const { kv } = open(t, { endpoints, tls, log: (message) => logged.push(message) });
  void (await kv.watch("k"))[Symbol.asyncIterator]().next();
  copyFileSync(file("new.crt"), tls.certFile);
  await until(async () => (await kv.set("k", "v"), logged.length > 0));
  assert.match(logged.join(), /keeping the previous credentials.*key does not belong/);
  assert.equal(callers.at(-1), "old");
  copyFileSync(file("new.key"), tls.keyFile);
  await until(async () => (await kv.set("k", "v"), callers.at(-1) === "new"));
  assert.equal(watches[0]?.cancelled, false);
  expire("old");
  await until(() => watches.length === 1);
  assert.equal(callers.at(-1), "new");
});

test("a worker keeps its stream when only the CA changes", async (t) => {
  const { endpoints, callers } = await serve(t, serverTls("old"));
  const tls = { caFile: file("worker-ca.crt"), certFile: file("old.crt"), keyFile: file("old.key") };
  const tokenFile = file("worker-token");
  copyFileSync(file("node.crt"), tls.caFile);
  writeFileSync(tokenFile, "first");
  const logged: string[] = [];
  const client = open(t, { endpoints, tls, tokenFile, log: (message) => logged.push(message) });
  await client.workerPool("p").work(() => "");
  appendFileSync(tls.caFile, readFileSync(file("new.crt")));
  // The complaint about this token shows that the worker has read the files.
  writeFileSync(tokenFile, "not valid");
  await until(() => logged.length > 0);
  writeFileSync(tokenFile, "second");
  await until(() => callers.length > 1);
  assert.deepEqual(callers, ["Bearer first", "Bearer second"]);
});

test("a new CA is used after a failed handshake", async (t) => {
  const { endpoints } = await serve(t, serverTls());
  const caFile = file("ca.crt");
  copyFileSync(file("old.crt"), caFile);
  const { kv } = open(t, { endpoints, tls: { caFile } });
  await assert.rejects(kv.set("k", "v", { timeoutMs: 200 }), { code: "UNAVAILABLE" });
  copyFileSync(file("node.crt"), caFile);
  await kv.set("k", "v");
  assert.throws(() => connect({ endpoints, tls: { caFile: file("node.key") } }), /caFile.*no PEM certificate/);
  assert.throws(() => connect({ endpoints, tokenFile: "secret" }), /^(?!.*secret).*cannot read tokenFile/);
});

test("the CLI's variables apply unless an option is given, and with endpoints only the CA does", async (t) => {
  const { endpoints, callers } = await serve(t, serverTls());
  const variables = { TROUPE_ENDPOINT: `${endpoints}, http://${endpoints}`, TROUPE_TLS_CA: file("node.crt") };
  const before = process.env;
  process.env = { ...variables, TROUPE_TOKEN: "variable" };
  t.after(() => (process.env = before));
  await open(t).kv.set("k", "v");
  await open(t, { token: "option" }).kv.set("k", "v");
  assert.deepEqual(callers, ["Bearer variable", "Bearer option"]);
  for (const tls of [{ cert: "own" }, { certFile: "own" }]) assert.equal(withEnvironment({ tls }).token, undefined);
  await open(t, { endpoints, token: "own" }).kv.set("k", "v");
  await open(t, { endpoints }).kv.set("k", "v");
  assert.equal(callers.filter((caller) => caller === "Bearer variable").length, 1);
  const plain = open(t, { endpoints: (await serve(t)).endpoints });
  await assert.rejects(plain.kv.set("k", "v", { timeoutMs: 2000 }), /unset TROUPE_TLS_CA/);
});

test("clients spread over their endpoints, unless they keep the order", async (t) => {
  const nodes = [await serve(t), await serve(t)];
  const endpoints = nodes.map((node) => node.endpoints).join();
  for (let i = 0; i < 8; i++) await open(t, { endpoints, inOrder: true }).kv.set("k", "v");
  assert.equal(nodes[1]?.callers.length, 0);
  await until(async () => (await open(t, { endpoints }).kv.set("k", "v"), nodes[1]?.callers.length === 1));
});

test("a name is resolved again when its address fails", async (t) => {
  const { port } = await serve(t, undefined, "127.0.0.2:0");
  // The first address is that of a server which refuses the connection's handshake.
  await serve(t, serverTls(), `127.0.0.3:${port}`);
  let lookups = 0;
  t.mock.method(dns.promises, "lookup", () => Promise.resolve([{ address: `127.0.0.${lookups++ ? 2 : 3}` }]));
  await open(t, { endpoints: `node.test:${port}`, timeoutMs: 20_000 }).kv.set("k", "v");
});
