// Hosts the order service on the cluster at TROUPE_ENDPOINT.
import { connect } from "@troupe/client";

import { types } from "./orders.js";

const client = connect();
try {
  const host = await client.host(types);
  process.once("SIGTERM", () => void host.close()); // lets running turns finish
  console.log("the order service is ready");
  await host.closed;
} finally {
  client.close();
}
