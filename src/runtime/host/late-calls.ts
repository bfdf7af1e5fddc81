/**
 * Warns of a call to a port that an actor makes after its turn, for example after an `await`. The
 * caller is identified from the stack, so that calls within a turn need no bookkeeping.
 */
import type { LateCallHost } from '../../../actors/actor.js';

/** The frames of `checkCall`, the actor loop and the port, which precede the caller's. */
const OWN_FRAMES = 3;
const SHOWN_FRAMES_MAX = 3;

interface LateCallsOptions {
  /** Whether the host itself is running the caller, as `ThreadContext.guard` does. */
  isExpected(): boolean;
  /** Called for the first late call of the incarnation. */
  warn(message: string): void;
  /** Asks for a turn, which commits the call's message, record or timer. */
  wake?(): void;
}

export class LateCalls implements LateCallHost {
  readonly #options: LateCallsOptions;
  /** The function name of each handler that has returned a promise, by its effect's type. */
  readonly #asyncHandlers = new Map<string, string>();
  #hasWarned = false;

  constructor(options: LateCallsOptions) {
    this.#options = options;
  }

  handlerReturned(type: string, handler: { readonly name: string }, result: unknown): void {
    if (result instanceof Promise) this.#asyncHandlers.set(type, handler.name);
  }

  checkCall(call: string): boolean {
    if (this.#options.isExpected()) return false;
    this.#options.wake?.();
    if (!this.#hasWarned) this.#options.warn(this.#describe(call, new Error()));
    this.#hasWarned = true;
    return true;
  }

  #describe(call: string, { stack }: Error): string {
    const frames = (String(stack).match(/^ +at .*/gm) ?? [])
      .slice(OWN_FRAMES)
      .filter((frame) => !/[ (]node:/.test(frame));
    const warning =
      `${this.#callerOf(frames)} called ${call}() after its turn had ended. Handlers must be ` +
      'synchronous: a late call cannot be simulated or replayed. Do asynchronous work in a ' +
      'custom port, and pass its result to complete().';
    return [warning, ...frames.slice(0, SHOWN_FRAMES_MAX)].join('\n');
  }

  #callerOf(frames: readonly string[]): string {
    const names = frames.map((frame) => /at (?:async )?(.+?) \(/.exec(frame)?.[1]);
    const types = [...this.#asyncHandlers.keys()];
    const onStack = types.filter((type) => names.includes(this.#asyncHandlers.get(type)));
    if (onStack.length > 0) return `the handler '${onStack.join("' or '")}'`;
    if (types.length === 0) return 'a callback';
    return `a callback, probably of the handler '${types.join("' or '")}',`;
  }
}
