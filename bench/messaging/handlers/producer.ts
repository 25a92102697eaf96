// Appends single messages, for each line "TOPIC CALLERS SECONDS" of its input. The arguments are the nodes' endpoints.
import { randomBytes, randomInt } from "node:crypto";
import { createInterface } from "node:readline";

import { connect } from "@troupe/client";

const PAYLOAD_BYTES = 100;
const pool = randomBytes(1 << 20);
const client = connect({ endpoints: process.argv.slice(2), timeoutMs: 30_000 });

async function produce(name: string, end: number, latencies: number[]): Promise<void> {
  const topic = client.topic(name);
  for (let sent = performance.now(); sent < end; sent = performance.now()) {
    const offset = randomInt(pool.length - PAYLOAD_BYTES);
    await topic.append([{ data: pool.subarray(offset, offset + PAYLOAD_BYTES) }]);
    latencies.push(performance.now() - sent);
  }
}

console.log("ready");
for await (const line of createInterface(process.stdin)) {
  const [topic, callers, seconds] = line.split(" ");
  const latencies: number[] = [];
  const begin = performance.now();
  const end = begin + Number(seconds) * 1000;
  await Promise.all(Array.from({ length: Number(callers) }, () => produce(topic, end, latencies)));
  const elapsed = (performance.now() - begin) / 1000;
  latencies.sort((a, b) => a - b);
  const nanoseconds = (quantile: number) => Math.round(latencies[Math.floor(latencies.length * quantile)] * 1e6);
  console.log(`${latencies.length} ${elapsed} ${nanoseconds(0.5)} ${nanoseconds(0.99)}`);
}
client.close();
