// The conformance driver for browsers. It passes lines to and from page.ts or Dart's page.dart, in Chromium.
import { createInterface } from "node:readline";

import { openPage, serveSite } from "./chromium.js";
import type { Command } from "./commands.js";

const site = await serveSite();

async function launch(ca: string | undefined) {
  const browser = await openPage(ca);
  await browser.page.exposeFunction("printLine", (line: string) => process.stdout.write(`${line}\n`));
  await browser.page.exposeFunction("exitProcess", () => process.stdout.write("", () => process.exit(1)));
  await browser.page.goto(`${site}/driver.html`);
  return { ...browser, ca };
}

let browser: Awaited<ReturnType<typeof launch>> | undefined;
for await (const line of createInterface({ input: process.stdin })) {
  const { op, ca } = JSON.parse(line) as Command;
  // Chromium reads the certificates that it trusts when it starts.
  if (!browser || (op === "connect" && ca !== undefined && ca !== browser.ca)) {
    await browser?.close();
    browser = await launch(ca);
  }
  await browser.page.evaluate((command) => startCommand(command), line);
}
await browser?.close();
process.stdout.write("", () => process.exit(0));
