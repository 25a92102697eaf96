// The same counter and workflow on Restate. The argument is the HOST:PORT to listen on.
import { createServer } from "node:http2";
import { createEndpointHandler, object, type ObjectContext, workflow, type WorkflowContext } from "@restatedev/restate-sdk";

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

const order = workflow({
  name: "order",
  handlers: {
    async run(context: WorkflowContext, input: number) {
      const reserved = await context.run("reserve", () => input + 1);
      const charged = await context.run("charge", () => reserved * 2);
      return context.run("ship", () => charged + 3);
    },
  },
});

const { hostname, port } = new URL(`http://${process.argv[2]}`);
const handler = createEndpointHandler({ services: [tally, order] });
createServer(handler).listen(Number(port), hostname, () => console.log("ready"));
