/** The idempotency key of an invoke, in systems and in durable statecharts. */

/** The runtime sets this field of an invoked actor before it starts the actor. */
export interface KeyedActor {
  idempotencyKey?: string | undefined;
}

/**
 * The idempotency key of an invoked promise, callback or observable. The key stays the same when
 * a crash or `retries` runs the invoke again, and is new each time that the machine enters its
 * state. Under plain XState, each actor gets a random key.
 *
 * @example
 * const charge = fromPromise(({ input, self }) => {
 *   return payments.charge(input.cents, { idempotencyKey: idempotencyKeyOf(self) });
 * });
 */
export function idempotencyKeyOf(self: { readonly sessionId: string }): string {
  const actor = self as KeyedActor;
  actor.idempotencyKey ??= crypto.randomUUID();
  return actor.idempotencyKey;
}
