// Keeps a driver's output from `load` to `flush`, so that no JSON is written while the scripts are timed.
export class Recording {
  readonly lines: object[] = [];
  readonly #events = new Map<number, number>();
  readonly #waiters = new Map<number, { count: number; resolve: () => void }>();

  add(line: object): void {
    this.lines.push(line);
    if (!("stream" in line) || typeof line.stream !== "number") return;
    const count = (this.#events.get(line.stream) ?? 0) + 1;
    this.#events.set(line.stream, count);
    const waiter = this.#waiters.get(line.stream);
    if (waiter?.count === count) waiter.resolve();
  }

  async awaitEvents(stream: number, count: number): Promise<void> {
    if ((this.#events.get(stream) ?? 0) >= count) return;
    await new Promise<void>((resolve) => this.#waiters.set(stream, { count, resolve }));
  }
}
