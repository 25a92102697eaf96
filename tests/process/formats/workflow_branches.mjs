// Hosts the workflow `typescript-branches`, whose runs workflow-runs-release-0.7.tgz holds. Its input has several lists
// of the conformance drivers' instructions, which run as concurrent branches. A driver hosts the steps.
import { connect, TroupeError, workflow } from "@troupe/client";

async function follow(flow, instructions) {
  const outputs = [];
  for (const each of instructions) {
    if (each.op === "call") outputs.push(await flow.call("typescript-steps", "act", each.arg));
    else if (each.op === "signal") outputs.push(await flow.signal(each.name));
    else await flow.sleep(each.ms);
  }
  return outputs;
}

async function run(flow, { branches, undo = [] }) {
  try {
    return await Promise.all(branches.map((branch) => follow(flow, branch)));
  } catch (error) {
    if (error instanceof TroupeError) await follow(flow, undo);
    throw error;
  }
}

const client = await connect();
await client.host([workflow({ name: "typescript-branches", keepMs: 36_500 * 86_400_000, run })]);
console.log("hosting");
