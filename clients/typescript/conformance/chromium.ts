import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";

import { chromium, type Page } from "playwright-core";

const SITE = new URL("site/", import.meta.url);
const FLAGS = ["--disable-gpu", "--disable-quic", "--disable-sync"];

/** Serves the files that check.sh has put into site/, and gives their base URL. */
export async function serveSite(edit = (content: string) => content): Promise<string> {
  const files = new Map(readdirSync(SITE).map((name) => [`/${name}`, readFileSync(new URL(name, SITE), "utf8")]));
  const server = createServer(({ url = "" }, response) => {
    const content = files.get(url);
    const type = url.endsWith(".js") ? "text/javascript" : "text/html";
    response.writeHead(content === undefined ? 404 : 200, { "content-type": type }).end(content && edit(content));
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function findChromium(): string {
  const found = (process.env.PATH ?? "")
    .split(delimiter)
    .map((directory) => join(directory, "chromium"))
    .find((path) => existsSync(path));
  if (found === undefined) throw new Error("chromium is not on the PATH; install it");
  return found;
}

/** Starts Chromium with a home directory of its own, whose certificate database has only `ca`, a PEM file. */
export async function openPage(ca?: string): Promise<{ page: Page; close(): Promise<void> }> {
  // Scenarios kill drivers, and then only the test's runner can remove the directory.
  const home = mkdtempSync(join(process.env.TEST_TMPDIR ?? tmpdir(), "chromium-"));
  if (ca !== undefined) {
    const database = join(home, ".pki/nssdb");
    mkdirSync(database, { recursive: true });
    execFileSync("certutil", ["-d", `sql:${database}`, "-N", "--empty-password"]);
    execFileSync("certutil", ["-d", `sql:${database}`, "-A", "-t", "C,,", "-n", "test", "-i", ca]);
  }
  const context = await chromium.launchPersistentContext(join(home, "profile"), {
    executablePath: findChromium(),
    args: FLAGS,
    artifactsDir: join(home, "artifacts"),
    env: { PATH: process.env.PATH, HOME: home },
  });
  const page = context.pages()[0] ?? (await context.newPage());
  page.on("console", (message) => console.error(message.text()));
  // In Node, too, an uncaught error or rejection ends the driver.
  page.on("pageerror", (error) => {
    console.error(error);
    process.exit(1);
  });
  return {
    page,
    async close() {
      await context.close();
      rmSync(home, { recursive: true, force: true });
    },
  };
}
