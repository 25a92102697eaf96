// The same counter on Restate. The argument is the HOST:PORT to listen on.
import { createServer } from "node:http2";
import { createEndpointHandler, object, type ObjectContext } from "@restatedev/restate-sdk";

// The SDK needs this function, which Node.js has only from version 22.
(Promise as { withResolvers?: unknown }).withResolvers ??= () => {
  let resolve, reject;
  const promise = new Promise((...settle) => ([resolve, reject] = settle));
  return { promise, resolve, reject };
};

const tally = object({
  name: "tally",
  handlers: {
    async add(context: ObjectContext, amount: number) {
      const count = ((await context.get<number>("count")) ?? 0) + amount;
      context.set("count", count);
      return count;
    },
  },
});

const { hostname, port } = new URL(`http://${process.argv[2]}`);
createServer(createEndpointHandler({ services: [tally] })).listen(Number(port), hostname, () => console.log("ready"));
