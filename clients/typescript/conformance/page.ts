// The part of the browser's driver that runs in the page.
import { connect } from "@troupe/client/browser";

import { interpreter } from "./commands.js";

declare global {
  var startCommand: (line: string) => void;
  var printLine: (line: string) => void;
  var exitProcess: () => void;
}

globalThis.startCommand = interpreter({
  connect({ endpoints = [], spread, token, ca }) {
    const scheme = ca === undefined ? "ws" : "wss";
    return connect({ endpoints: endpoints.map((endpoint) => `${scheme}://${endpoint}`), inOrder: !spread, token });
  },
  print: (line) => printLine(line),
  exit: () => new Promise(() => exitProcess()),
  handlerClient: (_connected, context) => context.client,
});
