// Translates the JSON lines of clients/conformance/README.md into calls of the SDK's public API, in Node or a page.
import { base64Decode, base64Encode } from "@bufbuild/protobuf/wire";
import * as troupe from "@troupe/client";

import { abruptly, counterType, describe, failureOf, type Surroundings, wait } from "./counter.js";
import { Recording } from "./recording.js";
import { flowTypes } from "./scripted-flow.js";
import { type ReceivedValues, summaryOf, VALUES } from "./values.js";

interface Operation {
  op: "get" | "put" | "delete" | "increment";
  key: string;
  value?: string;
  by?: string;
}

type RetryField = "max_attempts" | "max_duration_ms" | "initial_backoff_ms" | "backoff_multiplier" | "max_backoff_ms";

// The fields of all commands; each has some of them.
export interface Command {
  id: number;
  op: string;
  timeout_ms: number;
  endpoints?: string[];
  endpoints_only?: boolean;
  spread?: boolean;
  token?: string;
  token_file?: string;
  ca?: string;
  cert?: string;
  stream: number;
  key?: string;
  value: string;
  ttl_ms?: number;
  cursor?: string;
  wait: boolean;
  lease?: string;
  if_version?: string;
  if_absent?: boolean;
  by: string;
  prefix: string | boolean;
  keys: string[];
  writes: { key: string; value?: string; if_version?: string }[];
  from_key?: string;
  to_key?: string;
  reverse?: boolean;
  snapshot?: boolean;
  count?: number;
  compare: ({ key: string; version: string } | { key: string; above: string })[];
  success: Operation[];
  failure: Operation[];
  initial: object | boolean;
  name: string;
  actor: string;
  method: string;
  arg?: unknown;
  idempotency_key?: string;
  type: string;
  durable: boolean;
  schema_version: number;
  stall: boolean;
  extended?: boolean;
  hooks?: boolean;
  concurrency?: number;
  ordered?: boolean;
  hold?: string;
  fail?: boolean;
  inbox_capacity?: number;
  per_second?: number;
  turn_timeout_ms?: number;
  retry?: Partial<Record<RetryField, number>> & { no_jitter?: boolean };
  ms?: number;
  rewind?: boolean;
  topic: string;
  data: string | string[];
  to?: string;
  max_attempts: number;
  pattern: string;
  group?: string;
  client?: string;
  reject: number;
  max_messages?: number;
  max_age_ms?: number;
  max_bytes?: number;
  messages: { subject: string; data: string }[];
  consumer: string;
  filter: string;
  wait_ms: number;
  next: string;
  pool: string;
  size: number;
  tasks: string[];
  quota_bytes: number;
  path: string[];
  operations: troupe.StateOperation[];
  run: string;
  input?: unknown;
  version?: number;
  keep_ms?: number;
  withdraw?: boolean;
  from_entry?: number;
  status?: troupe.RunPhase;
  scripts: Command[][];
  granted?: boolean;
  scan?: boolean;
}

type Handler = (command: Command, options: { timeoutMs: number }) => unknown;

export interface Platform {
  connect(command: Command): troupe.Client;
  print(line: string): void;
  /** Ends the process with 1. */
  exit(): Promise<never>;
  /** The client for a handler's calls. */
  handlerClient(connected: troupe.Client, context: troupe.HandlerContext): troupe.Client;
}

let platform: Platform;
let client: troupe.Client;
const streams = new Map<number, { close(options: { timeoutMs: number }): unknown }>();
const watches = new Map<number, troupe.Watch>();
const scans = new Map<number, AsyncIterator<troupe.Entry, void>>();
const subscriptions = new Map<number, troupe.Subscription>();
const leases = new Map<string | undefined, troupe.Lease>();
const locks = new Map<string, troupe.Lock>();

let recording: Recording | undefined;
let scripts: Command[][] = [];
// The bytes in the scripts, which are decoded before those are timed.
const decoded = new Map<string, Uint8Array>();

const decode = (base64 = "") => decoded.get(base64) ?? base64Decode(base64);
const bigint = (decimal?: string) => (decimal === undefined ? undefined : BigInt(decimal));
const never = () => new Promise<never>(() => undefined);

function print(line: object): void {
  const json = JSON.stringify(line, (_key, value: unknown) => {
    if (typeof value === "bigint") return value.toString();
    return value instanceof Uint8Array ? base64Encode(value) : value;
  });
  platform.print(json);
}

function write(line: object): void {
  if (recording) recording.add(line);
  else print(line);
}

const emit = (command: Command, event: object) => write({ stream: command.id, event });

function register(command: Command, stream: { close(): unknown }, ended: Promise<void>): void {
  streams.set(command.id, stream);
  ended.catch((error: unknown) => emit(command, { error: describe(error) }));
}

function serve(command: Command, service: troupe.Service): void {
  register(command, service, service.closed);
}

function relay<T>(command: Command, events: AsyncIterable<T> & { close(): void }, convert: (event: T) => object): void {
  const forward = async () => {
    for await (const event of events) emit(command, convert(event));
  };
  register(command, events, forward());
}

/** For a generator that a signal ends. */
function iterate<T>(command: Command, start: (signal: AbortSignal) => AsyncIterable<T>, convert: (event: T) => object) {
  const controller = new AbortController();
  const forward = async () => {
    for await (const event of start(controller.signal)) emit(command, convert(event));
  };
  const ended = forward();
  const close = async () => {
    controller.abort();
    await ended.catch(() => undefined);
  };
  register(command, { close }, ended);
}

function known<K, V>(map: Map<K, V>, key: K): V {
  const value = map.get(key);
  if (value === undefined) throw new Error(`the driver does not know ${String(key)}`);
  return value;
}

function conditionOf(c: Pick<Command, "if_version" | "if_absent">): troupe.Condition | undefined {
  if (c.if_version !== undefined) return { version: BigInt(c.if_version) };
  return c.if_absent ? { exists: false } : undefined;
}

function operationOf({ op, key, value, by = "0" }: Operation): troupe.TxnOperation {
  return { op, key: decode(key), value: decode(value), by: BigInt(by) };
}

const rangeOf = (c: Command) => ({ from: decode(c.from_key), to: decode(c.to_key), reverse: c.reverse });

async function take(from: AsyncIterator<troupe.Entry, void>, count = Infinity) {
  const entries = [];
  while (entries.length < count) {
    const next = await from.next();
    if (next.done) break;
    entries.push(next.value);
  }
  return { entries };
}

async function collect<T>(from: AsyncIterable<T>): Promise<T[]> {
  const items = [];
  for await (const item of from) items.push(item);
  return items;
}

const letterOf = ({ argument = null, ...rest }: troupe.DeadLetterInfo) => ({ ...rest, arg: argument });

function statusOf({ state = null, lastError, deadLetterCount, deadLetters, ...rest }: troupe.ActorStatus) {
  const letters = { dead_letter_count: deadLetterCount, dead_letters: deadLetters.map(letterOf) };
  return { ...rest, state, last_error: lastError, ...letters };
}

function surroundingsOf(command: Command): Surroundings {
  const connected = client;
  return {
    emit: (event) => emit(command, event),
    exit: () => platform.exit(),
    clientOf: (context) => platform.handlerClient(connected, context),
  };
}

const runOf = (c: Command) => client.workflow(c.type, c.run);
const retentionOf = (c: Command) => ({ maxMessages: c.max_messages, maxAgeMs: c.max_age_ms, maxBytes: c.max_bytes });
const stateOf = ({ version, value = null }: troupe.StateValue) => ({ version, value });

const handlers: Record<string, Handler> = {
  connect(c) {
    client = platform.connect(c);
  },
  close: (c, options) => known(streams, c.stream).close(options),
  await_events: (c) => recording?.awaitEvents(c.stream, c.count ?? 0),

  async get(c, options) {
    const entry = await client.kv.get(decode(c.key), options);
    return { found: entry !== undefined, ...entry };
  },
  async get_many(c, options) {
    const entries = await client.kv.getMany(c.keys.map(decode), options);
    return { entries: entries.map((entry) => ({ found: entry !== undefined, ...entry })) };
  },
  async set(c, options) {
    const all = { ...options, ttlMs: c.ttl_ms, lease: bigint(c.lease), if: conditionOf(c) };
    return { version: await client.kv.set(decode(c.key), decode(c.value), all) };
  },
  delete: async (c, options) => ({
    deleted: await client.kv.delete(decode(c.key), { ...options, if: conditionOf(c) }),
  }),
  increment: async (c, options) => ({ value: await client.kv.increment(decode(c.key), BigInt(c.by), options) }),
  async batch_get(c, options) {
    const results = await client.kv.batchGet(c.keys.map(decode), options);
    return {
      entries: results.map((each) =>
        each.ok ? { found: !!each.entry, ...each.entry } : { error: describe(each.error) },
      ),
    };
  },
  async batch_write(c, options) {
    const writes = c.writes.map((write): troupe.BatchWrite => {
      const target = { key: decode(write.key), if: conditionOf(write) };
      return write.value === undefined
        ? { op: "delete", ...target }
        : { op: "put", ...target, value: decode(write.value) };
    });
    const results = (await client.kv.batchWrite(writes, options)).map((each) => {
      if (!each.ok) return { error: describe(each.error) };
      return each.version === 0n ? { deleted: true } : { version: each.version };
    });
    return { results };
  },
  delete_range: async (c, options) => ({
    deleted: String(await client.kv.deletePrefix(decode(c.prefix as string), options)),
  }),
  list: (c, options) => take(client.kv.list(decode(c.prefix as string), { ...options, ...rangeOf(c) })),
  async tally(c, options) {
    const prefix = decode(c.prefix as string);
    let [count, bytes] = [0, 0];
    let last: troupe.Entry | undefined;
    for await (last of c.scan ? client.kv.scan(prefix, options) : client.kv.list(prefix, options)) {
      count++;
      bytes += last.value.length;
    }
    return { count, bytes, ...last };
  },
  scan(c, options) {
    const scan = client.kv.scan(decode(c.prefix as string), { ...options, ...rangeOf(c), snapshot: c.snapshot });
    scans.set(c.id, scan);
    streams.set(c.id, { close: () => scan.return().then(() => undefined) });
  },
  next: (c) => take(known(scans, c.stream), c.count),
  txn(c, options) {
    const compare = c.compare.map((each) =>
      "above" in each
        ? { key: decode(each.key), relation: ">" as const, number: BigInt(each.above) }
        : { key: decode(each.key), version: BigInt(each.version) },
    );
    return client.kv.txn(
      { compare, success: c.success.map(operationOf), failure: c.failure.map(operationOf) },
      options,
    );
  },
  async watch(c, options) {
    const all = { ...options, prefix: c.prefix === true, initial: c.initial === true, cursor: c.cursor };
    const watch = await client.kv.watch(decode(c.key), all);
    watches.set(c.id, watch);
    relay(c, watch, (event) => event);
  },
  cursor: (c) => ({ cursor: known(watches, c.stream).cursor }),

  async grant(c, options) {
    const lease = await client.grantLease(c.ttl_ms ?? 0, options);
    leases.set(lease.id.toString(), lease);
    return { lease: lease.id };
  },
  revoke: (c, options) => known(leases, c.lease).revoke(options),
  async lock(c, options) {
    const lease = c.lease === undefined ? undefined : known(leases, c.lease);
    const lock = await client.lock(c.name, { ...options, ttlMs: c.ttl_ms, lease, value: decode(c.value) });
    locks.set(c.name, lock);
    return { token: lock.token, key: lock.key };
  },
  observe: (c, options) =>
    iterate(
      c,
      (signal) => client.observe(c.name, { ...options, signal }),
      (holder) => holder ?? { free: true },
    ),
  async held(c) {
    const lock = known(locks, c.name);
    if (c.wait) await wait(c.timeout_ms, lock.signal);
    return { held: !lock.signal.aborted };
  },
  unlock: (c, options) => known(locks, c.name).release(options),

  async ask(c, options) {
    const reply = await client.actor(c.actor).ask(c.method, c.arg, { ...options, idempotencyKey: c.idempotency_key });
    return { reply: reply ?? null };
  },
  exchange: async (c, options) =>
    summaryOf(await client.actor(c.actor).ask<ReceivedValues>("exchange", VALUES, options)),
  tell: (c, options) => client.actor(c.actor).tell(c.method, c.arg, options),
  status: async (c, options) => statusOf(await client.actor(c.actor).status(options)),
  wait_idle: async (c, options) => statusOf(await client.actor(c.actor).waitIdle(options)),
  actor_delete: async (c, options) => ({ deleted: await client.actor(c.actor).delete(options) }),
  actor_list: async (c, options) => ({ actors: await collect(client.listActors(c.type, options)) }),
  async dead_letters(c, options) {
    const letters = c.actor ? client.actor(c.actor).deadLetters(options) : client.deadLetters(c.type, options);
    return { dead_letters: (await collect(letters)).map(letterOf) };
  },
  async replay(c, options) {
    if (!c.actor) return client.replayDeadLetters(c.type, options);
    return { count: await client.actor(c.actor).replayDeadLetters(options) };
  },
  async host(c, options) {
    serve(c, await client.host([counterType(c, surroundingsOf(c))], { ...options, concurrency: c.concurrency }));
  },

  async flow_host(c, options) {
    serve(c, await client.host(flowTypes(c, surroundingsOf(c)), { ...options, concurrency: c.concurrency }));
  },
  flow_start: (c, options) => runOf(c).start(c.input, options),
  flow_signal: async (c, options) => ({ accepted: await runOf(c).signal(c.name, c.value, options) }),
  flow_cancel: async (c, options) => ({ accepted: await runOf(c).cancel({ ...options, withdraw: c.withdraw }) }),
  flow_retry: (c, options) => runOf(c).retry({ ...options, fromEntry: c.from_entry }),
  flow_result: async (c, options) => ({ result: await runOf(c).result(options) }),
  async flow_status(c, options) {
    const { status, input = null, result = null, error, log, waitingFor, ...rest } = await runOf(c).status(options);
    const brief = ({ kind, name }: troupe.RunEntry) => ({ kind, name });
    const { progress = null, valuesWithheld: values_withheld = false } = rest;
    const entries = { log: log.map(brief), waiting: waitingFor.map(brief) };
    return { status, input, result, progress, values_withheld, failure: error && failureOf(error), ...entries };
  },
  async flow_list(c, options) {
    const runs = await collect(client.listRuns(c.type, { ...options, status: c.status }));
    return { runs: runs.map(({ id, status, error }) => ({ run: id, status, failure: error && failureOf(error) })) };
  },

  async publish(c, options) {
    const all = { ...options, to: c.to };
    await Promise.all((c.data as string[]).map((data) => client.pubsub.publish(c.topic, decode(data), all)));
  },
  publish_acked: (c, options) =>
    client.pubsub.publishAcked(c.topic, decode(c.data as string), { ...options, maxAttempts: c.max_attempts }),
  async subscribe(c, options) {
    let seen = 0;
    const handler = async (message: troupe.Message, context: troupe.HandlerContext) => {
      emit(c, message);
      while (c.hold && (await context.client.kv.get(c.hold + troupe.text(message.data)))) await wait(50);
      if (c.ms) await wait(c.ms);
      if (c.hold) emit(c, { done: true, ...message });
      if (seen++ < c.reject) throw new Error("rejected");
    };
    const { group, concurrency, ordered } = c;
    const all = { ...options, group, concurrency, ordered, client: c.client, onGap: () => emit(c, { gap: true }) };
    const subscription = await client.pubsub.subscribe(c.pattern, handler, all);
    subscriptions.set(c.id, subscription);
    serve(c, subscription);
  },
  drain: (c, options) => known(subscriptions, c.stream).drain(options),

  topic_create: async (c, options) => ({
    created: await client.topic(c.topic).create({ ...options, ...retentionOf(c) }),
  }),
  async topic_update(c, options) {
    const { maxMessages, maxAgeMs, maxBytes } = await client.topic(c.topic).update({ ...options, ...retentionOf(c) });
    return { max_messages: Number(maxMessages), max_age_ms: maxAgeMs, max_bytes: Number(maxBytes) };
  },
  topic_delete: async (c, options) => ({ deleted: await client.topic(c.topic).delete(options) }),
  async append(c, options) {
    const messages = c.messages.map(({ subject, data }) => ({ subject, data: decode(data) }));
    const all = { ...options, idempotencyKey: c.idempotency_key };
    return { sequence: await client.topic(c.topic).append(messages, all) };
  },
  fetch: (c, options) =>
    client.topic(c.topic).fetch({ ...options, consumer: c.consumer, filter: c.filter, waitMs: c.wait_ms }),
  commit: (c, options) => client.topic(c.topic).commit(c.consumer, BigInt(c.next), { ...options, rewind: c.rewind }),
  consume: (c) =>
    iterate(
      c,
      (signal) => client.topic(c.topic).consume(c.consumer, { signal }),
      (message) => message,
    ),
  feed: async (c, options) => ({
    created: await client.topic(c.topic).feed(c.consumer, { ...options, to: c.to ?? "", method: c.method }),
  }),
  async feeds(c, options) {
    const { consumers } = await client.topic(c.topic).describe(options);
    return { feeds: consumers.flatMap(({ name, feed }) => (feed ? { consumer: name, ...feed } : [])) };
  },
  async take(c) {
    const sequences = [];
    const failure = new Error("the loop's body has failed");
    try {
      for await (const { sequence } of client.topic(c.topic).consume(c.consumer)) {
        if (sequences.length !== c.count) sequences.push(sequence);
        else if (c.fail) throw failure;
        else break;
      }
    } catch (error) {
      if (error !== failure) throw error;
    }
    return { sequences };
  },

  async work(c, options) {
    const handler = async ({ data, attempt }: troupe.Task) => {
      emit(c, { data, attempt });
      if (c.stall) await never();
      if (troupe.text(data) === "fail") throw new troupe.TroupeError("FAILED_PRECONDITION", "refused");
      if (troupe.text(data) === "throw") abruptly();
      if (troupe.text(data) === "exit") await wait(200).then(() => platform.exit());
      if (c.ms) await wait(c.ms);
      return data.toReversed();
    };
    serve(c, await client.workerPool(c.pool).work(handler, { ...options, size: c.size }));
  },
  async submit(c, options) {
    const results = await client.workerPool(c.pool).submit(c.tasks.map(decode), options);
    return {
      results: results.map((result) => (result.ok ? { data: result.data } : { error: describe(result.error) })),
    };
  },

  state_create: async (c, options) => ({
    created: await client.statePool(c.pool).create(c.initial as object, { ...options, quotaBytes: c.quota_bytes }),
  }),
  state_quota: async (c, options) => ({
    quota_bytes: await client.statePool(c.pool).setQuota(c.quota_bytes, options),
  }),
  state_delete: async (c, options) => ({ deleted: await client.statePool(c.pool).delete(options) }),
  state_get: async (c, options) => stateOf(await client.statePool(c.pool).get(c.path, options)),
  state_keys: async (c, options) => ({ keys: await collect(client.statePool(c.pool).keys(c.path, options)) }),
  state_update: (c, options) =>
    client.statePool(c.pool).update(c.operations, { ...options, ifVersion: bigint(c.if_version) }),
  state_watch: async (c, options) => relay(c, await client.statePool(c.pool).watch(c.path, options), stateOf),
};

/** Writes the command's reply, and returns it unless it is an error. */
async function execute(command: Command): Promise<unknown> {
  try {
    const handler = handlers[command.op];
    if (!handler) throw new Error(`the driver has no command ${command.op}`);
    const ok = (await handler(command, { timeoutMs: command.timeout_ms })) ?? {};
    write({ id: command.id, ok });
    return ok;
  } catch (error) {
    write({ id: command.id, error: describe(error) });
    return undefined;
  }
}

function decodeAhead(c: Partial<Pick<Command, "key" | "keys" | "value" | "data" | "writes" | "messages">>): void {
  for (const text of [c.key, c.keys, c.value, c.data].flat()) if (text) decoded.set(text, decode(text));
  for (const part of c.writes ?? c.messages ?? []) decodeAhead(part);
}

async function play(script: Command[]): Promise<void> {
  let granted: string | undefined;
  for (const command of script) {
    if (command.granted) command.lease = granted;
    const reply = (await execute(command)) as { lease?: bigint } | undefined;
    if (command.op === "grant") granted = reply?.lease?.toString();
  }
}

async function runScripts(command: Command): Promise<void> {
  if (command.op === "load") {
    [recording, scripts] = [new Recording(), command.scripts];
    scripts.flat().forEach(decodeAhead);
  } else if (command.op === "play") {
    await Promise.all(scripts.map(play));
  } else {
    recording?.lines.forEach(print);
    [recording, scripts] = [undefined, []];
    decoded.clear();
  }
  print({ id: command.id, ok: {} });
}

/** Gives the function that starts the command of each line. */
export function interpreter(on: Platform): (line: string) => void {
  platform = on;
  return (line) => {
    const command = JSON.parse(line) as Command;
    void (["load", "play", "flush"].includes(command.op) ? runScripts(command) : execute(command));
  };
}
