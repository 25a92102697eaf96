// The part of the browser's driver that runs in the page.
import { connect } from "@troupe/client/browser";

import { interpreter } from "./commands.js";

declare global {
  var startCommand: (line: string) => void;
  var printLine: (line: string) => void;
}

globalThis.startCommand = interpreter({
  connect({ endpoints, token, ca }) {
    const scheme = ca === undefined ? "ws" : "wss";
    return connect({ endpoints: endpoints.map((endpoint) => `${scheme}://${endpoint}`), token });
  },
  print: (line) => printLine(line),
});
