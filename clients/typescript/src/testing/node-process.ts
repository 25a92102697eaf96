import { spawn } from "node:child_process";
import { accessSync, constants, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join, resolve } from "node:path";

import { TroupeError } from "../errors.js";
import { after } from "../time.js";

export interface NodeProcess {
  /** Its `host:port`. */
  readonly endpoint: string;
  /** Resolves when the node has ended, and its data is deleted. */
  stop(): Promise<void>;
}

const START_MS = 60_000;
const KEPT_LOG_LENGTH = 4000;

// Runs the node until this script's input ends, which it also does when the test's process is killed.
const KEEPER = `
trap '' PIPE
directory=$1; shift
exec 3<&0
"$@" 3<&- & node=$!
{ read -r _ <&3; kill -KILL $node; } >/dev/null 2>&1 & reader=$!
wait $node
kill $reader 2>/dev/null
rm -rf -- "$directory"
`;

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

function findProgram(given = process.env.TROUPE_NODE || "troupe-node"): string {
  const directories = given.includes("/") ? ["."] : (process.env.PATH ?? "").split(delimiter);
  const found = directories.map((directory) => resolve(directory, given)).find(isProgram);
  if (found) return found;
  const remedy = "set TROUPE_NODE to the path of troupe-node, put that on the PATH, or use startInProcess";
  throw new TroupeError("NOT_FOUND", `the program ${given} was not found; ${remedy}`);
}

/** Starts a node with one shard on a free port of the loopback address, and with a temporary data directory. */
export async function startNode(program?: string): Promise<NodeProcess> {
  const path = findProgram(program);
  const directory = mkdtempSync(join(tmpdir(), "troupe-test-"));
  const flags = [`--data-dir=${join(directory, "data")}`, "--shards=1", "--http=off", "--listen=127.0.0.1:0"];
  // A variable such as TROUPE_JOIN would configure the node.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("TROUPE_")));
  // In a process group of its own, the script outlives a signal to the test's group.
  const keeper = spawn("/bin/sh", ["-c", KEEPER, "troupe-test", directory, path, ...flags], { env, detached: true });
  let [output, log] = ["", ""];
  keeper.stderr.setEncoding("utf8").on("data", (text: string) => (log = (log + text).slice(-KEPT_LOG_LENGTH)));
  keeper.on("error", (error) => (log += error.message));
  const ended = new Promise<void>((resolve) => keeper.on("close", () => resolve()));
  const stop = async () => {
    keeper.stdin.destroy();
    await ended;
    rmSync(directory, { recursive: true, force: true });
  };

  let cancelTimer: (() => void) | undefined;
  const failure = await new Promise<string | undefined>((resolve) => {
    cancelTimer = after(START_MS, () => resolve(`was not ready within ${START_MS / 1000} s`));
    void ended.then(() => resolve("ended before it was ready"));
    keeper.stdout.setEncoding("utf8").on("data", (text: string) => {
      output = (output + text).slice(-KEPT_LOG_LENGTH);
      if (/^ready$/m.test(output)) resolve(undefined);
    });
  });
  cancelTimer?.();
  const endpoint = /^ +gRPC +(127\.0\.0\.1:\d+)/m.exec(output)?.[1];
  if (failure === undefined && endpoint !== undefined) return { endpoint, stop };
  await stop();
  throw new TroupeError("UNAVAILABLE", `${path} ${failure ?? "did not print its address"}:\n${output}${log}`.trimEnd());
}
