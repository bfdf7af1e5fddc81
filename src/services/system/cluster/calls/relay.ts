/**
 * The active server's end of the sessions. It passes the calls and reads of all servers, including
 * its own, and those of the remote callers to the drivers.
 *
 * A reply needs no check here, because a persistent driver commits it before it leaves. The answer
 * to a read waits for a commit, so a server that was replaced answers none.
 */
import { getOrAdd } from '../../../../../actors/get-or-add.js';
import type { Address, Envelope } from '../../../../../actors/ports.js';
import { assert } from '../../../../../machines/assert.js';
import { limit } from '../../../../../machines/limits.js';
import { describeFailure } from '../../../../runtime/host/failure.js';
import { ConclaveError } from '../../../../runtime/support/errors.js';
import type { EventLoop } from '../../../../runtime/support/event-loop.js';
import type { Asker } from '../../application/snapshot-reader.js';
import { slotOfCorrelation } from '../../messaging/call-header.js';
import { CallerTable, slotOfCaller } from '../../messaging/caller-table.js';
import { controlOf } from '../../messaging/frames.js';
import { decodeMessage, type Refusal } from '../../messaging/messages.js';
import type { Question } from '../../threads/feed.js';
import type { Cancel } from '../table/client.js';
import { CALLERS_MAX, CallerRegistry, type CallerStore } from './caller-registry.js';
import { isAllowed } from './caller-rights.js';
import type {
  Admission,
  Carried,
  Command,
  FromActive,
  HealthReport,
  ToActive,
} from './messages.js';
import {
  decodeFrame,
  type Frame,
  isFirstFrame,
  SILENCE_MS_MAX,
  Stream,
  TRAFFIC,
  unknownSessionFrame,
} from './stream.js';

/** A session ends if its backlog keeps growing above this size. The next one repeats the reads. */
const BACKLOG_BYTES_MAX = limit('system.backlogBytes', 512 * 1024 * 1024, [512, 4096]);
export const CALLER_BACKLOG_BYTES_MAX = limit(
  'system.callerBacklogBytes',
  16 * 2 ** 20,
  [256, 1024],
);
/** This many replies wait for a caller without a session. Further ones are dropped. */
const PARKED_REPLIES_MAX = 65_536;
/** A handover waits this long for a server's `paused`, and again for its last acknowledgment. */
const FAREWELL_MS = 500;
const HEALTH_MS = 500;
/** There may be thousands of remote callers, so their sessions skip every second tick. */
const CALLER_TICK_MS = 400;

/** The drivers, as the relay uses them. */
export interface RelayTarget {
  /** The memory of the drivers' `CallerTable`. */
  readonly callerCells: Float64Array;
  /** See `Admission`. */
  outline(): string;
  /** `isRepeated` means that this session has passed the call before. */
  call(call: Carried<'call'>, options: { readonly isRepeated: boolean }): void;
  ask(driver: Address, question: Question, asker: Asker): Cancel;
  command(command: Command, done: (error?: unknown) => void): void;
  health(): HealthReport;
}

export interface RelayParts {
  readonly loop: EventLoop;
  readonly target: RelayTarget;
  readonly callerStore: CallerStore;
  readonly active: Admission['active'];
  /** Publishes `ReplyReceipts.confirmedMs` for the slot of a server. */
  confirm(slot: number, timeMs: number): void;
  /** See `Tenure.afterCommit`. */
  afterCommit(done: () => void): void;
  transmit(route: Route, frame: readonly Uint8Array[]): void;
}

/** A server, or a remote caller's connection to that server. */
export interface Route {
  readonly server: string;
  readonly connection?: number;
}

interface Session {
  /** The name of a server, or the number of a remote caller's session. */
  readonly key: string | number;
  /** A remote caller's route changes when the caller connects again. */
  route: Route;
  /** The id of a remote caller. It is 0 from its `hello` until its admission. */
  caller?: number;
  /** The last report that a remote caller was sent, as JSON. */
  health?: string;
  send(message: FromActive): void;
  /** Undefined for this server's own session. */
  readonly stream: Stream<FromActive, ToActive> | undefined;
  /** Undefined until `open` has arrived, or the remote caller is admitted. */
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
  readonly callers: CallerRegistry;
  /** The simulator replaces these two functions to inject bugs. */
  allows = isAllowed;
  callerBacklogBytesMax = CALLER_BACKLOG_BYTES_MAX;
  readonly #parts: RelayParts;
  readonly #sessions = new Map<Session['key'], Session>();
  readonly #bySlot = new Map<number, Session>();
  /** The number of each server's last session, which must not open a second time. */
  readonly #lastSessions = new Map<string, number>();
  readonly #parked = new Map<number, Carried<'reply'>[]>();
  #healthSentMs = 0;
  /** The times of the last two ticks of the remote callers' sessions. */
  #callerTicksMs = { last: -Infinity, previous: -Infinity };
  #isPaused = false;

  constructor(parts: RelayParts) {
    const { loop, target, callerStore } = parts;
    const table = new CallerTable(target.callerCells, () => loop.elapsedMs());
    this.#parts = parts;
    this.callers = new CallerRegistry(loop, table, callerStore);
  }

  /** Whether `tick` has nothing to do. */
  get isIdle(): boolean {
    return this.#sessions.size + this.callers.size === 0;
  }

  /** The size of each remote caller's queue, by the number of its session. */
  callerBacklogs(): Map<Session['key'], number> {
    const sessions = this.#sessions.values().filter(isRemote);
    return new Map(sessions.map(({ key, stream }) => [key, stream?.backlogBytes ?? 0]));
  }

  /** Opens this server's own session. Returns the function that takes its messages. */
  connect(server: string, send: Session['send']): (message: ToActive) => void {
    const session = this.#add({ key: server, route: { server }, send, stream: undefined });
    return (message) => this.#sessions.get(server) === session && this.#handle(session, message);
  }

  receive(server: string, frame: Frame): void {
    const isNew = this.#lastSessions.get(server) !== frame.session && frame.received === 0;
    if (isNew && !this.#isPaused) {
      this.#addStream(server, { server }, frame);
      this.#lastSessions.set(server, frame.session);
    }
    const current = this.#sessions.get(server);
    if (current?.stream?.session === frame.session) {
      current.stream.receive(frame);
      this.#publishReceipt(current);
    } else if (!this.#isPaused)
      this.#parts.transmit({ server }, [unknownSessionFrame(frame.session)]);
  }

  receiveFromCaller(route: Route, payload: Uint8Array): void {
    let key: number | undefined;
    try {
      const frame = decodeFrame(payload);
      key = frame.session;
      const isNew = isFirstFrame(frame) && !this.#sessions.has(key);
      if (isNew && !this.#isPaused) this.#addStream(key, route, frame);
      const session = this.#sessions.get(key);
      if (session !== undefined) {
        session.route = route;
        this.callers.renew(session.caller ?? 0);
        session.stream?.receive(frame);
      } else if (!this.#isPaused) this.#parts.transmit(route, [unknownSessionFrame(key)]);
    } catch {
      // A malformed frame of an application must end its session, and not this server.
      this.#remove(key);
    }
  }

  /** Takes a message that a driver has sent to the application. */
  fromDriver({ from: driver, rpc, correlation, payload: view }: Envelope): void {
    const payload = new Uint8Array(view);
    const control = controlOf(payload);
    if (rpc === 'reply') this.reply({ type: 'reply', driver, correlation, payload });
    else if (control?.kind === 'resend') {
      const { position: caller } = control;
      if (caller === 0) this.broadcast({ type: 'resend', driver });
      else this.#bySlot.get(slotOfCaller(caller))?.send({ type: 'resend', driver });
    } else {
      const { kind, event } = decodeMessage(payload) ?? {};
      if (kind !== 'refused') return;
      this.reply({ type: 'reply', driver, correlation: (event as Refusal).correlation, payload });
    }
  }

  /** Passes a reply to its caller, whose call may have been in an earlier epoch. */
  reply(reply: Carried<'reply'>): void {
    const slot = slotOfCorrelation(reply.correlation);
    const session = this.#bySlot.get(slot);
    if (session !== undefined) session.send(reply);
    else if (slot >= 0 || this.callers.isLive(slot)) {
      const parked = getOrAdd(this.#parked, slot, () => []);
      if (parked.length < PARKED_REPLIES_MAX) parked.push(reply);
    }
  }

  broadcast(message: FromActive): void {
    for (const session of this.#bySlot.values()) session.send(message);
  }

  tick(): void {
    const nowMs = this.#parts.loop.elapsedMs();
    const isHealthDue = nowMs - this.#healthSentMs >= HEALTH_MS;
    for (const session of this.#sessions.values()) {
      const { key, stream, backlogBytes = 0 } = session;
      if (stream === undefined) continue;
      const bytesMax = isRemote(session) ? this.callerBacklogBytesMax() : BACKLOG_BYTES_MAX();
      const isSilent = nowMs - stream.heardMs > SILENCE_MS_MAX;
      // A single burst must drain, because the next session would begin with the same burst.
      const isBehind = backlogBytes > bytesMax && stream.backlogBytes > backlogBytes;
      session.backlogBytes = stream.backlogBytes;
      if (isSilent || isBehind) this.#remove(key);
      else if (!isRemote(session)) stream.tick();
    }
    if (nowMs - this.#callerTicksMs.last >= CALLER_TICK_MS) this.#tickCallers(nowMs);
    if (isHealthDue) this.#sendHealth();
  }

  /** Calls `done` once no caller sends any more requests. */
  pause(isConnected: (server: string) => boolean, done: () => void): void {
    this.#isPaused = true;
    this.#withEachSession(isConnected, done, (session, next) => {
      session.onPaused = next;
      session.send({ type: 'pause' });
    });
  }

  /** Calls `done` once the callers have all answers that there are. */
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
    for (const key of this.#sessions.keys()) this.#remove(key);
  }

  #withEachSession(
    isConnected: (server: string) => boolean,
    done: () => void,
    begin: (session: Session, next: () => void) => void,
  ): void {
    const { loop } = this.#parts;
    const sessions = [...this.#sessions.values()].filter(({ route }) => isConnected(route.server));
    let left = sessions.length + 1;
    const next = (count = 1): void => {
      if (left <= 0) return;
      left -= count;
      if (left > 0) return;
      loop.cancel(timer);
      done();
    };
    const timer = loop.after(FAREWELL_MS, () => next(left));
    for (const session of sessions) begin(session, () => next());
    next();
  }

  #add(ends: Pick<Session, 'key' | 'route' | 'send' | 'stream'>): Session {
    const session = { ...ends, questions: new Map(), lastCalls: new Map() };
    this.#remove(session.key);
    this.#sessions.set(session.key, session);
    return session;
  }

  #addStream(key: Session['key'], route: Route, first: Frame): void {
    const { loop, transmit } = this.#parts;
    const stream = new Stream<FromActive, ToActive>({
      loop,
      session: first.session,
      direction: TRAFFIC.fromActive,
      transmit: (frame) => transmit(session.route, frame),
      deliver: (message) => {
        if (isRemote(session)) this.#handleCaller(session, message);
        else this.#handle(session, message);
      },
    });
    const session = this.#add({ key, route, send: (message) => stream.send(message), stream });
  }

  #remove(key: Session['key'] | undefined): void {
    const session = this.#sessions.get(key ?? '');
    if (session === undefined) return;
    this.#sessions.delete(session.key);
    if (session.slot !== undefined) this.#bySlot.delete(session.slot);
    for (const cancel of session.questions.values()) cancel();
    session.questions.clear();
    // A driver does not answer a repeated call, so its reply must reach the next session.
    for (const it of session.stream?.close() ?? []) if (it.type === 'reply') this.reply(it);
  }

  #handleCaller(session: Session, message: ToActive): void {
    const { caller } = session;
    if (caller === undefined && message.type === 'hello') this.#greet(session, message.caller);
    // Before its admission, a caller can only withdraw a question that it has not sent, or leave.
    else if (!caller) return;
    else if (!this.allows(caller, message)) this.#remove(session.key);
    else if (message.type === 'leave') this.#forget(caller);
    else this.#handle(session, message);
  }

  #greet(session: Session, given: number): void {
    const { callers } = this;
    const { target, active, afterCommit } = this.#parts;
    const admit = (caller: number): void => {
      const slot = slotOfCaller(caller);
      if (!callers.has(caller) || this.#isPaused) this.#remove(session.key);
      if (this.#sessions.get(session.key) !== session) return;
      this.#remove(this.#bySlot.get(slot)?.key);
      session.caller = caller;
      session.send({ type: 'admitted', caller, outline: target.outline(), active });
      this.#open(session, slot);
    };
    session.caller = 0;
    callers.renew(given);
    // A server that was replaced admits no caller, because it would not know the newest ids.
    if (callers.has(given)) afterCommit(() => admit(given));
    else if (callers.size < CALLERS_MAX) callers.register(admit);
    else {
      const message = `the system has ${CALLERS_MAX} remote callers already; close some, or wait`;
      session.send({
        type: 'refused',
        error: describeFailure(new ConclaveError('LIMIT', message)),
      });
    }
  }

  #forget(caller: number): void {
    const slot = slotOfCaller(caller);
    this.callers.remove(caller);
    this.#remove(this.#bySlot.get(slot)?.key);
    this.#parked.delete(slot);
  }

  #tickCallers(nowMs: number): void {
    const { last, previous } = this.#callerTicksMs;
    for (const caller of this.callers.tick()) this.#forget(caller);
    for (const session of this.#sessions.values()) {
      const { caller, stream, openedMs = Infinity } = session;
      if (stream === undefined || !isRemote(session)) continue;
      stream.tick();
      // A reply that a driver sent before the previous tick had reached the relay by the last one.
      const hasAll = stream.confirmedMs > Math.max(last, openedMs);
      if (caller && hasAll) this.callers.table.confirm(caller, previous);
    }
    this.#callerTicksMs = { last: nowMs, previous: last };
  }

  #handle(session: Session, message: ToActive): void {
    const { target } = this.#parts;
    const isFirst = session.slot === undefined;
    assert(isFirst === (message.type === 'open'), "a session has one 'open', as its first message");
    if (message.type === 'call') {
      const last = session.lastCalls.get(message.driver) ?? -Infinity;
      const isRepeated = message.correlation <= last;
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
    else if (message.type === 'open') this.#open(session, message.slot);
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
    if (slot > 0 && confirmedMs > openedMs) this.#parts.confirm(slot, confirmedMs);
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
    const health = this.#parts.target.health();
    const text = JSON.stringify(health);
    for (const session of this.#bySlot.values()) {
      if (session.health !== text) session.send({ type: 'health', health });
      if (isRemote(session)) session.health = text;
    }
  }
}

function isRemote({ key }: Session): boolean {
  return typeof key === 'number';
}
