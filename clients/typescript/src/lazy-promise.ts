/** A promise that computes its value when something waits for it. Its rejection is never unhandled before that. */
export class LazyPromise<Value> implements Promise<Value> {
  readonly [Symbol.toStringTag] = "Promise";
  private started?: Promise<Value>;

  constructor(private readonly compute: () => Value | PromiseLike<Value>) {}

  then<Fulfilled = Value, Rejected = never>(
    onFulfilled?: ((value: Value) => Fulfilled | PromiseLike<Fulfilled>) | null,
    onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Fulfilled | Rejected> {
    return this.start().then(onFulfilled, onRejected);
  }

  catch<Rejected = never>(
    onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Value | Rejected> {
    return this.start().catch(onRejected);
  }

  finally(onSettled?: (() => void) | null): Promise<Value> {
    return this.start().finally(onSettled);
  }

  private start(): Promise<Value> {
    return (this.started ??= Promise.resolve().then(this.compute));
  }
}
