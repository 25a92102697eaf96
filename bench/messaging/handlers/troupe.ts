// The benchmark's durable counter and workflows on Troupe. The arguments are the nodes' endpoints.
import { connect, durableActor, steps, workflow } from "@troupe/client";

const tally = durableActor({
  name: "tally",
  state: () => ({ count: 0 }),
  methods: { add: (context, amount: number) => (context.state.count += amount) },
});

const shop = steps({
  name: "shop",
  methods: {
    reserve: (_context, value: number) => value + 1,
    charge: (_context, value: number) => value * 2,
    ship: (_context, value: number) => value + 3,
  },
});

const order = workflow({
  name: "order",
  async run(flow, input: number) {
    const reserved = await flow.call(shop, "reserve", input);
    const charged = await flow.call(shop, "charge", reserved);
    return flow.call(shop, "ship", charged);
  },
});

const chain = workflow({
  name: "chain",
  async run(flow, length: number) {
    let count = 0;
    while (count < length) count = await flow.call(shop, "reserve", count);
    return count;
  },
});

await connect({ endpoints: process.argv.slice(2) }).host([tally, shop, order, chain]);
console.log("ready");
