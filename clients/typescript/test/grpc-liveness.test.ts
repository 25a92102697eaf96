import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { test } from "node:test";

import { connect } from "../src/index.js";

const EMPTY_MESSAGE = Buffer.alloc(5);

test("a slow call outlasts the limit on silence, also after a GOAWAY", async (t) => {
  const tell = async (goaway: boolean) => {
    const server = createServer().on("stream", (stream, headers) => {
      const slow = headers[":path"]?.endsWith("/Tell");
      if (slow && goaway) stream.session?.goaway();
      const reply = () => {
        stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
        stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" })).end(EMPTY_MESSAGE);
      };
      stream.resume();
      setTimeout(reply, slow ? 5000 : 0);
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const client = connect({ endpoints: `127.0.0.1:${(server.address() as AddressInfo).port}`, timeoutMs: 30_000 });
    t.after(() => {
      client.close();
      server.close();
    });
    await client.actor("a").tell("m");
  };
  await assert.doesNotReject(Promise.all([tell(false), tell(true)]));
});
