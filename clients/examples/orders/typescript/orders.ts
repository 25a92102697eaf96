// An order service: each order reserves its stock, is paid in time or expires, and is shipped. See ../README.md.
import { actorName, durableActor, type DurableContext, type Outcome, ownMethod, TroupeError } from "@troupe/client";

const PAY_WITHIN_MS = 15 * 60_000;

// The compiler checks the calls of this program, but not those of curl or another language.
function checkPositive(name: string, value: unknown): void {
  if (Number.isSafeInteger(value) && Number(value) > 0) return;
  throw new TroupeError("INVALID_ARGUMENT", `${name} must be a positive integer`);
}

function checkText(name: string, value: unknown): void {
  if (typeof value !== "string" || value === "") throw new TroupeError("INVALID_ARGUMENT", `${name} must be a string`);
}

export const stock = durableActor({
  name: "stock",
  state: () => ({ available: 0 }),
  methods: {
    restock({ state }, quantity: number) {
      checkPositive("the quantity", quantity);
      state.available += quantity;
      return state;
    },
    get: ({ state }) => state,
    reserve({ state, id }, quantity: number) {
      if (quantity > state.available) {
        throw new TroupeError("FAILED_PRECONDITION", `only ${state.available} of ${id} are in stock`);
      }
      state.available -= quantity;
    },
    release({ state }, quantity: number) {
      state.available += quantity;
    },
  },
  readOnly: ["get"],
  internal: ["reserve", "release"],
});

export const payment = durableActor({
  name: "payment",
  state: () => ({ charged: 0 }),
  methods: {
    get: ({ state }) => state,
    // A real one calls its payment provider here, with the context's messageId as the idempotency key.
    charge({ state }, { card, cents }: { card: string; cents: number }) {
      if (card === "declined") throw new TroupeError("FAILED_PRECONDITION", "the card was declined");
      state.charged += cents;
    },
  },
  readOnly: ["get"],
  internal: ["charge"],
});

export interface Place {
  item: string;
  quantity: number;
  cents: number;
  pay_within_ms?: number;
}

export interface Order {
  status: "new" | "reserving" | "reserved" | "charging" | "paid" | "shipped" | "cancelled" | "expired";
  item: string;
  quantity: number;
  cents: number;
  /** Why it was cancelled. */
  reason: string | null;
}

function expect({ actor, state }: DurableContext<Order>, status: Order["status"]): void {
  if (state.status === status) return;
  throw new TroupeError("FAILED_PRECONDITION", `${actor} is ${state.status}, not ${status}`);
}

function cancel(context: DurableContext<Order>, error: TroupeError): void {
  context.state.status = "cancelled";
  context.state.reason = error.message;
  context.cancelReminder("expiry");
}

function release(context: DurableContext<Order>): void {
  context.send(actorName(stock, context.state.item), "release", context.state.quantity);
}

/** A saga. Each step commits together with its request, whose outcome starts the next step or undoes the last. */
export const order = durableActor({
  name: "order",
  state: (): Order => ({ status: "new", item: "", quantity: 0, cents: 0, reason: null }),
  retry: { maxAttempts: 2 },
  methods: {
    place(context, { item, quantity, cents, pay_within_ms = PAY_WITHIN_MS }: Place): Order {
      checkText("item", item);
      for (const [name, value] of Object.entries({ quantity, cents, pay_within_ms })) checkPositive(name, value);
      expect(context, "new");
      context.state = { status: "reserving", item, quantity, cents, reason: null };
      context.request(actorName(stock, item), "reserve", quantity, { replyTo: ownMethod(order, "reserved") });
      context.remind("expiry", { afterMs: pay_within_ms }, "expire");
      return context.state;
    },
    reserved(context, { error }: Outcome) {
      if (context.state.status === "expired") {
        if (!error) release(context);
      } else if (error) {
        cancel(context, error);
      } else {
        context.state.status = "reserved";
      }
    },
    pay(context, { card }: { card: string }): Order {
      checkText("card", card);
      expect(context, "reserved");
      context.state.status = "charging";
      context.cancelReminder("expiry");
      const charge = { card, cents: context.state.cents };
      context.request(actorName(payment, context.id), "charge", charge, { replyTo: ownMethod(order, "charged") });
      return context.state;
    },
    charged(context, { error }: Outcome) {
      if (error) {
        cancel(context, error);
        release(context);
      } else {
        context.state.status = "paid";
      }
    },
    expire(context) {
      // If the reservation is still under way, `reserved` releases it.
      if (context.state.status === "reserved") release(context);
      context.state.status = "expired";
    },
    ship(context) {
      expect(context, "paid");
      context.state.status = "shipped";
      return context.state;
    },
    get: ({ state }) => state,
  },
  readOnly: ["get"],
  internal: ["expire"],
  replies: ["reserved", "charged"],
});

export const types = [stock, payment, order];
