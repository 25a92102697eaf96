import type { TestContext } from "node:test";
import { promisify } from "node:util";

import { create, fromBinary, type MessageInitShape } from "@bufbuild/protobuf";
import { AnySchema } from "@bufbuild/protobuf/wkt";
import * as grpc from "@grpc/grpc-js";

import { BatchGetResponseSchema } from "../src/gen/troupe/kv/v1/kv_pb.js";
import { RoutesSchema, type SessionRequest_Call, SessionRequestSchema } from "../src/gen/troupe/kv/v1/kv_pb.js";
import { type SessionResponse_AnswerSchema, SessionResponseSchema } from "../src/gen/troupe/kv/v1/kv_pb.js";
import { connect, type ConnectOptions, text } from "../src/index.js";
import { encode } from "../src/wire.js";

export type Stream = grpc.ServerDuplexStream<Buffer, Uint8Array>;
export type Response = MessageInitShape<typeof SessionResponse_AnswerSchema>["response"];

const ATOMIC_READ = encode(BatchGetResponseSchema, { atomic: true });
export const MEMBER = { nodeId: "member", processId: "original" };

/** The routes of a cluster with one shard. `leader` counts from 1. */
export function ledBy(leader: number, term: bigint, ...nodes: string[]) {
  const identities = nodes.map(() => MEMBER);
  return create(RoutesSchema, { nodes, identities, sender: MEMBER, shards: [{ lastSlot: 65_535, leader, term }] });
}

/** An encoded google.rpc.Status with a short ASCII message. */
export function failure(code: grpc.status, message: string): Response {
  return { case: "error", value: Uint8Array.of(0x08, code, 0x12, message.length, ...Buffer.from(message)) };
}

/** ALREADY_EXISTS with NotApplied. */
export function idInUse(): Response {
  const detail = encode(AnySchema, { typeUrl: "type.googleapis.com/troupe.kv.v1.NotApplied" });
  return { case: "error", value: Uint8Array.of(0x08, grpc.status.ALREADY_EXISTS, 0x1a, detail.length, ...detail) };
}

export function open(t: TestContext, options: ConnectOptions) {
  const client = connect(options);
  t.after(() => client.close());
  return client;
}

/** A gRPC server with sessions. It answers a set with `version`, and holds the calls whose key begins with "held". */
export class SessionNode {
  address = "";
  routes = create(RoutesSchema, { sender: MEMBER });
  readonly streams: Stream[] = [];
  readonly watches: Stream[] = [];
  /** The number of calls in each message. */
  readonly batches: number[] = [];
  readonly keys: string[] = [];
  /** The names of the methods that were called outside a session. */
  readonly unary: string[] = [];
  readonly held: { stream: Stream; answer: (response?: Response) => void }[] = [];
  /** Replaces the usual answers. */
  response?: Response;
  /** Replaces the usual answer to a handshake. */
  handshakeResponse?: Response;
  /** Ends each new stream and unary call at once. */
  denial?: Partial<grpc.StatusObject>;
  /** No message of a session gets through, as behind a proxy that waits for the end of a request. */
  buffersStreams = false;
  onSession?: () => void;

  private constructor(private readonly version: bigint) {}

  static async start(t: TestContext, version = 1n): Promise<SessionNode> {
    const node = new SessionNode(version);
    const server = new grpc.Server();
    const register = (name: string, handle: (stream: Stream) => void) => {
      const serialize = (bytes: Uint8Array) => Buffer.from(bytes);
      const admit = (stream: Stream) => (node.denial ? void stream.emit("error", node.denial) : handle(stream));
      server.register(`/troupe.kv.v1.${name}`, admit, serialize, (bytes: Buffer) => bytes, "bidi");
    };
    register("KvService/Session", (stream) => node.serveSession(stream));
    register("WatchService/Watch", (stream) => {
      node.watches.push(stream);
      stream.write(new Uint8Array());
    });
    for (const name of ["Get", "Set", "Txn", "BatchGet"]) {
      register(`KvService/${name}`, (stream) => {
        node.unary.push(name);
        stream.resume().write(name === "BatchGet" ? ATOMIC_READ : new Uint8Array());
        stream.end();
      });
    }
    const port = await promisify(server.bindAsync.bind(server))("127.0.0.1:0", grpc.ServerCredentials.createInsecure());
    t.after(() => server.forceShutdown());
    node.address = `127.0.0.1:${port}`;
    return node;
  }

  release(response?: Response): void {
    for (const { answer } of this.held.splice(0)) answer(response);
  }

  private serveSession(stream: Stream): void {
    this.streams.push(stream);
    this.onSession?.();
    stream.on("data", (message: Buffer) => {
      if (this.buffersStreams) return;
      const { calls } = fromBinary(SessionRequestSchema, message);
      this.batches.push(calls.length);
      for (const call of calls) this.take(stream, call);
    });
  }

  private take(stream: Stream, { id, request }: SessionRequest_Call): void {
    const usual: Response =
      request.case === "get"
        ? { case: "get", value: { value: request.value.key } }
        : { case: "set", value: { version: this.version } };
    const answer = (response = this.response ?? usual) =>
      void stream.write(encode(SessionResponseSchema, { answers: [{ id, response }], routes: this.routes }));
    const target = request.case === "get" || request.case === "set" ? request.value : undefined;
    const { key: encoded } = (request.case === "batchWrite" ? request.value.writes[0] : target) ?? {};
    const key = encoded ? text(encoded) : "";
    if (key) this.keys.push(key);
    if (key.startsWith("held")) this.held.push({ stream, answer });
    else if (request.case) answer();
    else answer(this.handshakeResponse ?? failure(grpc.status.INVALID_ARGUMENT, "the call has no request"));
  }
}
