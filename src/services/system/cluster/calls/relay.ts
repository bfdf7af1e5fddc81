/**
 * The active server's end of the sessions. It passes the calls and reads of all servers, including
 * its own, to the drivers.
 *
 * A reply needs no check here, because a persistent driver commits it before it leaves. The answer
 * to a read waits for a commit, so a server that was replaced answers none.
 */
import { getOrAdd } from '../../../../../actors/get-or-add.js';
import type { Address, Envelope } from '../../../../../actors/ports.js';
import { assert } from '../../../../../machines/assert.js';
import { limit } from '../../../../../machines/limits.js';
import { describeFailure } from '../../../../runtime/host/failure.js';
import type { EventLoop } from '../../../../runtime/support/event-loop.js';
import type { Asker } from '../../application/snapshot-reader.js';
import { slotOfCorrelation } from '../../messaging/call-header.js';
import { controlOf } from '../../messaging/frames.js';
import { decodeMessage, type Refusal } from '../../messaging/messages.js';
import type { Question } from '../../threads/feed.js';
import type { Cancel } from '../table/client.js';
import { TENURE_CELLS } from '../tenure.js';
import type { Carried, Command, FromActive, HealthReport, ToActive } from './messages.js';
import { type Frame, Stream, TRAFFIC, unknownSessionFrame } from './stream.js';

/**
 * A session ends after this silence, or if its backlog keeps growing above this size. Its server
 * opens a new session, and repeats its requests.
 */
export const SILENCE_MS_MAX = 10_000;
const BACKLOG_BYTES_MAX = limit('system.backlogBytes', 512 * 1024 * 1024, [512, 4096]);
/** This many replies wait for a server without a session. Further ones are dropped. */
const PARKED_REPLIES_MAX = 65_536;
/** A handover waits this long for a server's `paused`, and again for its last acknowledgment. */
const FAREWELL_MS = 500;
const HEALTH_MS = 500;

/** The drivers, as the relay uses them. */
export interface RelayTarget {
  /** `isRepeated` means that this session has passed the call before. */
  call(call: Carried<'call'>, options: { readonly isRepeated: boolean }): void;
  ask(driver: Address, question: Question, asker: Asker): Cancel;
  command(command: Command, done: (error?: unknown) => void): void;
  health(): HealthReport;
}

export interface RelayParts {
  readonly loop: EventLoop;
  readonly target: RelayTarget;
  /** See `Tenure.cells`. The relay tells the drivers there which replies have arrived. */
  readonly cells: Float64Array;
  /** See `Tenure.afterCommit`. */
  afterCommit(done: () => void): void;
  transmit(server: string, frame: readonly Uint8Array[]): void;
}

interface Session {
  send(message: FromActive): void;
  /** Undefined for this server's own session. */
  readonly stream: Stream<FromActive, ToActive> | undefined;
  /** Undefined until `open` has arrived. */
  slot?: number;
  /** The time by which the session was given the replies that had waited for it. */
  openedMs?: number;
  readonly questions: Map<number, Cancel>;
  /** The highest correlation number of a call to each driver. */
  readonly lastCalls: Map<Address, number>;
  /** The backlog at the last tick. */
  backlogBytes?: number;
  onPaused?: () => void;
}

export class Relay {
  readonly #parts: RelayParts;
  /** By the name of the server. */
  readonly #sessions = new Map<string, Session>();
  readonly #bySlot = new Map<number, Session>();
  /** The number of each server's last session, which must not open a second time. */
  readonly #lastSessions = new Map<string, number>();
  readonly #parked = new Map<number, Carried<'reply'>[]>();
  #healthSentMs = 0;
  #isPaused = false;

  constructor(parts: RelayParts) {
    this.#parts = parts;
  }

  /** Opens this server's own session. Returns the function that takes its messages. */
  connect(server: string, send: Session['send']): (message: ToActive) => void {
    const session = this.#add(server, { send, stream: undefined });
    return (message) => this.#sessions.get(server) === session && this.#handle(session, message);
  }

  receive(server: string, frame: Frame): void {
    const { loop, transmit } = this.#parts;
    const isNew = this.#lastSessions.get(server) !== frame.session && frame.received === 0;
    if (isNew && !this.#isPaused) {
      const stream = new Stream<FromActive, ToActive>({
        loop,
        session: frame.session,
        direction: TRAFFIC.fromActive,
        transmit: (parts) => transmit(server, parts),
        deliver: (message) => this.#handle(session, message),
      });
      const session = this.#add(server, { send: (message) => stream.send(message), stream });
      this.#lastSessions.set(server, frame.session);
    }
    const current = this.#sessions.get(server);
    if (current?.stream?.session === frame.session) {
      current.stream.receive(frame);
      this.#publishReceipt(current);
    } else if (!this.#isPaused) transmit(server, [unknownSessionFrame(frame.session)]);
  }

  /** Takes a message that a driver has sent to the application. */
  fromDriver({ from: driver, rpc, correlation, payload: view }: Envelope): void {
    const payload = new Uint8Array(view);
    if (rpc === 'reply') this.reply({ type: 'reply', driver, correlation, payload });
    else if (controlOf(payload)?.kind === 'resend') this.broadcast({ type: 'resend', driver });
    else {
      const { kind, event } = decodeMessage(payload) ?? {};
      if (kind !== 'refused') return;
      this.reply({ type: 'reply', driver, correlation: (event as Refusal).correlation, payload });
    }
  }

  /** Passes a reply to the server that made the call, which may have been in an earlier epoch. */
  reply(reply: Carried<'reply'>): void {
    const slot = slotOfCorrelation(reply.correlation);
    const session = this.#bySlot.get(slot);
    if (session !== undefined) session.send(reply);
    else {
      const parked = getOrAdd(this.#parked, slot, () => []);
      if (parked.length < PARKED_REPLIES_MAX) parked.push(reply);
    }
  }

  broadcast(message: FromActive): void {
    for (const session of this.#bySlot.values()) session.send(message);
  }

  tick(): void {
    const nowMs = this.#parts.loop.elapsedMs();
    for (const [server, session] of this.#sessions) {
      const { stream, backlogBytes = 0 } = session;
      if (stream === undefined) continue;
      const isSilent = nowMs - stream.heardMs > SILENCE_MS_MAX;
      // A single burst must drain, because the next session would begin with the same burst.
      const isBehind = backlogBytes > BACKLOG_BYTES_MAX() && stream.backlogBytes > backlogBytes;
      session.backlogBytes = stream.backlogBytes;
      if (isSilent || isBehind) this.#remove(server);
      else stream.tick();
    }
    if (nowMs - this.#healthSentMs >= HEALTH_MS) this.#sendHealth();
  }

  /** Calls `done` once no server sends any more requests. */
  pause(isConnected: (server: string) => boolean, done: () => void): void {
    this.#isPaused = true;
    this.#withEachSession(isConnected, done, (session, next) => {
      session.onPaused = next;
      session.send({ type: 'pause' });
    });
  }

  /** Calls `done` once the servers have all answers that there are. */
  flush(isConnected: (server: string) => boolean, done: () => void): void {
    this.#parts.afterCommit(() => {
      this.#withEachSession(isConnected, done, ({ stream }, next) => {
        if (stream === undefined) next();
        else stream.whenConfirmed(next);
      });
    });
  }

  close(): void {
    this.#isPaused = true;
    for (const server of this.#sessions.keys()) this.#remove(server);
  }

  #withEachSession(
    isConnected: (server: string) => boolean,
    done: () => void,
    begin: (session: Session, next: () => void) => void,
  ): void {
    const { loop } = this.#parts;
    const sessions = [...this.#sessions].filter(([server]) => isConnected(server));
    let left = sessions.length + 1;
    const next = (count = 1): void => {
      if (left <= 0) return;
      left -= count;
      if (left > 0) return;
      loop.cancel(timer);
      done();
    };
    const timer = loop.after(FAREWELL_MS, () => next(left));
    for (const [, session] of sessions) begin(session, () => next());
    next();
  }

  #add(server: string, ends: Pick<Session, 'send' | 'stream'>): Session {
    const session = { ...ends, questions: new Map(), lastCalls: new Map() };
    this.#remove(server);
    this.#sessions.set(server, session);
    return session;
  }

  #remove(server: string): void {
    const session = this.#sessions.get(server);
    if (session === undefined) return;
    this.#sessions.delete(server);
    if (session.slot !== undefined) this.#bySlot.delete(session.slot);
    for (const cancel of session.questions.values()) cancel();
    session.questions.clear();
    // A driver does not answer a repeated call, so its reply must reach the next session.
    for (const it of session.stream?.close() ?? []) if (it.type === 'reply') this.reply(it);
  }

  #handle(session: Session, message: ToActive): void {
    const { target } = this.#parts;
    const isFirst = session.slot === undefined;
    assert(isFirst === (message.type === 'open'), "a session has one 'open', as its first message");
    if (message.type === 'call') {
      const isRepeated = message.correlation <= (session.lastCalls.get(message.driver) ?? 0);
      if (!isRepeated) session.lastCalls.set(message.driver, message.correlation);
      target.call(message, { isRepeated });
    } else if (message.type === 'question') this.#ask(session, message);
    else if (message.type === 'withdraw') {
      session.questions.get(message.id)?.();
      session.questions.delete(message.id);
    } else if (message.type === 'command') {
      target.command(message.command, (error) => {
        this.#sendHealth();
        const failure = error === undefined ? undefined : describeFailure(error);
        session.send({ type: 'done', id: message.id, error: failure });
      });
    } else if (message.type === 'paused') session.onPaused?.();
    else this.#open(session, message.slot);
  }

  #open(session: Session, slot: number): void {
    const parked = this.#parked.get(slot) ?? [];
    session.slot = slot;
    this.#bySlot.set(slot, session);
    this.#parked.delete(slot);
    session.send({ type: 'health', health: this.#parts.target.health() });
    for (const reply of parked) session.send(reply);
    session.openedMs = this.#parts.loop.elapsedMs();
    this.#publishReceipt(session);
  }

  /** This server's own session has each reply at once. */
  #publishReceipt({ stream, slot = 0, openedMs = Infinity }: Session): void {
    const confirmedMs = stream?.confirmedMs ?? Infinity;
    // The replies that had waited for the session are older than the batch that carries them.
    if (confirmedMs > openedMs) this.#parts.cells[TENURE_CELLS.confirmedMs + slot] = confirmedMs;
  }

  /** The driver gets the question at once, so that a watch sees the steps of later calls. */
  #ask(session: Session, { id, driver, question }: ToActive & { type: 'question' }): void {
    const { target, afterCommit } = this.#parts;
    let held: FromActive[] | undefined = [];
    const send = (message: FromActive): void => {
      if (held !== undefined) held.push(message);
      else if (session.questions.has(id)) session.send(message);
    };
    const asker: Asker = {
      answer: (answer) => send({ type: 'answer', id, answer }),
      fail: (error) => send({ type: 'done', id, error: describeFailure(error) }),
    };
    session.questions.set(id, target.ask(driver, question, asker));
    afterCommit(() => {
      const messages = held ?? [];
      held = undefined;
      for (const message of messages) send(message);
    });
  }

  #sendHealth(): void {
    this.#healthSentMs = this.#parts.loop.elapsedMs();
    this.broadcast({ type: 'health', health: this.#parts.target.health() });
  }
}
