/** A promise that knows whether anything has waited for it. Its rejection never ends the process. */
export class WatchedPromise<Value> extends Promise<Value> {
  watched = false;

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  static of<Value>(source: Promise<Value>, onRejected: (error: unknown) => void): WatchedPromise<Value> {
    const promise = new WatchedPromise<Value>((resolve) => resolve(source));
    promise.catch(onRejected);
    promise.watched = false;
    return promise;
  }

  // `await`, `catch` and `finally` call this too.
  override then<Fulfilled = Value, Rejected = never>(
    onFulfilled?: ((value: Value) => Fulfilled | PromiseLike<Fulfilled>) | null,
    onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Fulfilled | Rejected> {
    this.watched = true;
    return super.then(onFulfilled, onRejected);
  }
}
