/**
 * A remote caller's link to the active server. Any server forwards its frames, so a session
 * outlasts a connection. The caller's id outlasts the sessions, until the system lets it expire.
 */
import { failureError } from '../../../../runtime/host/failure.js';
import type { EventLoop, Timer } from '../../../../runtime/support/event-loop.js';
import { CORRELATIONS_PER_CALLER, slottedCorrelation } from '../../messaging/caller-table.js';
import type { Admission, Carried, FromActive } from './messages.js';
import { type LinkListener, type Session, SessionLink } from './session-link.js';
import { SILENCE_MS_MAX } from './stream.js';

const TICK_MS = 500;
/** A caller that closes waits this long for the system to confirm that. Its id expires anyway. */
const FAREWELL_MS = 500;

interface CallerListener extends LinkListener {
  /**
   * Precedes `onSession`. If the caller's id has expired, `expiredUpTo` is the correlation number
   * of the last call that may have arrived. No call up to that one may be repeated. Else it is 0.
   */
  onAdmitted(admission: Admission, expiredUpTo: number): void;
  onRefused(error: Error): void;
}

export interface CallerLinkParts {
  readonly loop: EventLoop;
  readonly listener: CallerListener;
  /** May lose the frame, whose parts it concatenates. */
  transmit(frame: readonly Uint8Array[]): void;
}

export class CallerLink extends SessionLink {
  /** The last admission. */
  admission: Admission | undefined;
  readonly #parts: CallerLinkParts;
  readonly #ticker: Timer;
  #tickedMs: number;
  /** When the session began to wait for its admission. Undefined once that has arrived. */
  #helloMs: number | undefined;
  /** The highest correlation number of a call that was given to a session. */
  #lastSent = 0;

  /** Call `onRoute` once the first connection is open. */
  constructor(parts: CallerLinkParts) {
    const { loop, listener } = parts;
    super(loop, listener);
    this.#parts = parts;
    this.#tickedMs = loop.elapsedMs();
    this.#ticker = loop.every(TICK_MS, () => this.tick());
  }

  get #id(): number {
    return this.admission?.caller ?? 0;
  }

  /** Call this for each new connection, and when another server has become active. */
  onRoute(): void {
    if (this.closeReason !== undefined) return;
    if (this.session === undefined) this.reopen();
    else this.session.stream?.probe();
  }

  override call(call: Carried<'call'>): boolean {
    this.#checkAwake();
    const { driver, payload } = call;
    const correlation = slottedCorrelation(this.#id, call.correlation);
    const isSent = super.call({ type: 'call', driver, correlation, payload });
    if (isSent) this.#lastSent = Math.max(this.#lastSent, call.correlation);
    return isSent;
  }

  override tick(): void {
    this.#checkAwake();
    this.#tickedMs = this.loop.elapsedMs();
    if (this.#tickedMs - (this.#helloMs ?? Infinity) > SILENCE_MS_MAX) this.reopen();
    else super.tick();
  }

  /** Gives up the caller's id, so that the system forgets the caller at once. */
  leave(done: () => void): void {
    const { session, loop } = this;
    const timer = loop.after(this.isConnected ? FAREWELL_MS : 0, done);
    session?.send({ type: 'leave' });
    session?.stream?.whenConfirmed(() => {
      loop.cancel(timer);
      done();
    });
  }

  override close(reason: Error): void {
    this.loop.cancel(this.#ticker);
    super.close(reason);
  }

  protected reopen(): void {
    this.#helloMs = this.loop.elapsedMs();
    this.beginStream(this.#parts.transmit).send({ type: 'hello', caller: this.#id });
  }

  protected override handle(session: Session, message: FromActive): void {
    const { listener } = this.#parts;
    if (message.type === 'reply') {
      const { driver, payload } = message;
      const correlation = this.#ownCorrelation(message.correlation);
      listener.onMessage({ type: 'reply', driver, correlation, payload });
    } else if (message.type === 'admitted') {
      const expiredUpTo = message.caller === this.#id ? 0 : this.#lastSent;
      this.admission = message;
      this.#helloMs = undefined;
      listener.onAdmitted(message, expiredUpTo);
      this.resume(session);
    } else if (message.type === 'refused') listener.onRefused(failureError(message.error));
    else super.handle(session, message);
  }

  /**
   * A process that was suspended has lost its session, and perhaps its id. Its next call waits for
   * a new session, because a call in the old one would have to fail with that id.
   */
  #checkAwake(): void {
    const nowMs = this.loop.elapsedMs();
    if (nowMs - this.#tickedMs <= SILENCE_MS_MAX || this.session === undefined) return;
    this.#tickedMs = nowMs;
    this.reopen();
  }

  /** The inverse of `slottedCorrelation`. */
  #ownCorrelation(slotted: number): number {
    const age = slottedCorrelation(this.#id, this.#lastSent) - slotted;
    return this.#lastSent - (age < 0 ? age + CORRELATIONS_PER_CALLER : age);
  }
}
