// The conformance driver for Node.
import { createInterface } from "node:readline";

import { connect } from "@troupe/client";

import { interpreter } from "./commands.js";

const start = interpreter({
  connect({ endpoints, endpoints_only, spread, token, token_file, ca, cert, key }) {
    const tls = ca === undefined ? undefined : { caFile: ca, certFile: cert, keyFile: key };
    return connect({ endpoints, endpointsOnly: endpoints_only, inOrder: !spread, token, tokenFile: token_file, tls });
  },
  print: (line) => process.stdout.write(`${line}\n`),
  exit: () => new Promise(() => process.stdout.write("", () => process.exit(1))),
  // In Node, any client knows the turn that calls it.
  handlerClient: (connected) => connected,
});

for await (const line of createInterface({ input: process.stdin })) start(line);
process.stdout.write("", () => process.exit(0));
