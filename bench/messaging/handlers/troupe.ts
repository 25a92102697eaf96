// The benchmark's durable counter on Troupe. The arguments are the nodes' endpoints.
import { connect, durableActor } from "@troupe/client";

const tally = durableActor({
  name: "tally",
  state: () => ({ count: 0 }),
  methods: { add: (context, amount: number) => (context.state.count += amount) },
});

await connect({ endpoints: process.argv.slice(2) }).host([tally]);
console.log("ready");
