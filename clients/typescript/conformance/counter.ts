import { type ActorContext, type ActorType, durableActor, TroupeError, virtualActor } from "@troupe/client";

type Context = ActorContext<{ count: number }>;

/** The actor that the scenarios host. */
export function counterType(
  name: string,
  durable: boolean,
  schemaVersion: number,
  beforeAdd: () => Promise<void>,
): ActorType {
  const state = () => ({ count: 0 });
  const common = {
    async add(context: Context, n: number) {
      await beforeAdd();
      return (context.state.count += n);
    },
    get: (context: Context) => context.state.count,
    fail(context: Context, n: number) {
      context.state.count += n;
      throw new TroupeError("FAILED_PRECONDITION", "refused");
    },
  };
  if (!durable) return virtualActor({ name, state, methods: common, readOnly: ["get"] });
  return durableActor({
    name,
    state,
    schemaVersion,
    methods: {
      ...common,
      forward: (context, { to, n }: { to: string; n: number }) => context.send(to, "add", n),
      remind: (context, { ms, n }: { ms: number; n: number }) => context.remind("r", { afterMs: ms }, "tick", n),
      tick(context, n: number) {
        context.state.count += n;
      },
      clear: (context) => context.deleteState(),
    },
    readOnly: ["get"],
    internal: ["tick"],
  });
}
