// The conformance driver for Node.
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";

import { connect } from "@troupe/client";

import { interpreter } from "./commands.js";

const file = (path?: string) => (path === undefined ? undefined : readFileSync(path));

const start = interpreter({
  connect({ endpoints, token, ca, cert, key }) {
    const tls = ca === undefined ? undefined : { ca: file(ca), cert: file(cert), key: file(key) };
    return connect({ endpoints, token, tls });
  },
  print: (line) => process.stdout.write(`${line}\n`),
});

for await (const line of createInterface({ input: process.stdin })) start(line);
process.stdout.write("", () => process.exit(0));
