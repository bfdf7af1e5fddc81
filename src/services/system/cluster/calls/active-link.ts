/**
 * A server's link to the active server, across failovers. It opens a session with each new active
 * server, and repeats the pending questions there. Its listener repeats the pending calls.
 */
import type { Address } from '../../../../../actors/ports.js';
import { assert } from '../../../../../machines/assert.js';
import { failureError } from '../../../../runtime/host/failure.js';
import { ConclaveError } from '../../../../runtime/support/errors.js';
import type { EventLoop } from '../../../../runtime/support/event-loop.js';
import type { Asker } from '../../application/snapshot-reader.js';
import type { Question } from '../../threads/feed.js';
import { type Cancel, randomId } from '../table/client.js';
import type { Carried, Command, FromActive, HealthReport, ToActive } from './messages.js';
import { type Relay, SILENCE_MS_MAX } from './relay.js';
import { type Frame, isUnknownSession, Stream, TRAFFIC } from './stream.js';

/** The health of a server that has been silent for this long is unknown. */
const HEALTH_AGE_MS_MAX = 2_000;

export interface LinkListener {
  /** A new session takes calls. The pending ones must come first, in order. */
  onSession(): void;
  onMessage(message: FromActive & { type: 'reply' | 'resend' | 'crashed' }): void;
}

export interface LinkParts {
  readonly loop: EventLoop;
  readonly server: string;
  readonly slot: number;
  readonly listener: LinkListener;
  transmit(server: string, frame: readonly Uint8Array[]): void;
}

export interface ActiveServer {
  readonly server: string;
  readonly epoch: number;
  readonly version: string;
}

interface Session {
  send(message: ToActive): void;
  /** Undefined if this server is the active one. */
  readonly stream: Stream<ToActive, FromActive> | undefined;
  isPaused: boolean;
  health?: HealthReport;
}

interface PendingRequest {
  message: ToActive & { type: 'question' | 'command' };
  readonly asker: Asker;
  /** Ends a command. */
  readonly done?: () => void;
  isSent: boolean;
}

export class ActiveLink {
  /** The server of the current or the last session. */
  active: ActiveServer | undefined;
  readonly #parts: LinkParts;
  #session: Session | undefined;
  readonly #requests = new Map<number, PendingRequest>();
  #requestCount = 0;
  #closeReason: Error | undefined;

  constructor(parts: LinkParts) {
    this.#parts = parts;
  }

  /** The last report of the active server, or undefined if none is known to serve. */
  get health(): HealthReport | undefined {
    const { stream, isPaused, health } = this.#session ?? {};
    const isSilent = stream && this.#parts.loop.elapsedMs() - stream.heardMs > HEALTH_AGE_MS_MAX;
    return isPaused || isSilent ? undefined : health;
  }

  /** Switches to a newer active server. Pass its relay if it is this server. */
  follow(active: ActiveServer, relay?: Relay): void {
    assert(!relay || active.server === this.#parts.server, 'only the active server has a relay');
    if (this.#closeReason || active.epoch <= (this.active?.epoch ?? 0)) return;
    this.active = active;
    this.#open(relay);
  }

  /** Ends the session with this server's own relay. */
  disconnectLocally(): void {
    if (this.#session?.stream === undefined) this.#session = undefined;
  }

  /** Returns false if no session takes the call now. */
  call(call: Carried<'call'>): boolean {
    if (this.#session?.isPaused !== false) return false;
    this.#session.send(call);
    return true;
  }

  ask(driver: Address, question: Question, asker: Asker): Cancel {
    const id = ++this.#requestCount;
    return this.#request({ message: { type: 'question', id, driver, question }, asker });
  }

  command(command: Command, done: () => void, fail: Asker['fail']): Cancel {
    const message = { type: 'command', id: ++this.#requestCount, command } as const;
    return this.#request({ message, asker: { answer: () => {}, fail }, done });
  }

  receive(frame: Frame): void {
    const { stream } = this.#session ?? {};
    if (stream?.session !== frame.session) return;
    if (isUnknownSession(frame)) this.#open(undefined);
    else stream.receive(frame);
  }

  tick(): void {
    const { stream } = this.#session ?? {};
    if (stream === undefined) return;
    // A stream keeps all that it has sent. A new session has only the requests that still wait.
    const silentMs = this.#parts.loop.elapsedMs() - stream.heardMs;
    if (silentMs > SILENCE_MS_MAX) this.#open(undefined);
    else stream.tick();
  }

  close(reason: Error): void {
    this.#session?.stream?.close();
    this.#session = undefined;
    this.#closeReason = reason;
    for (const { asker } of [...this.#requests.values()]) asker.fail(reason);
    this.#requests.clear();
  }

  #open(relay: Relay | undefined): void {
    const { loop, server, slot, listener, transmit } = this.#parts;
    const { server: active } = this.active as ActiveServer;
    const deliver = (it: FromActive): void => {
      if (this.#session === session) this.#handle(session, it);
    };
    this.#session?.stream?.close();
    let session: Session;
    if (relay === undefined) {
      const stream = new Stream<ToActive, FromActive>({
        loop,
        session: randomId(loop),
        direction: TRAFFIC.toActive,
        transmit: (frame) => transmit(active, frame),
        deliver,
      });
      session = { send: (message) => stream.send(message), stream, isPaused: false };
    } else session = { send: relay.connect(server, deliver), stream: undefined, isPaused: false };
    this.#session = session;
    session.send({ type: 'open', slot });
    for (const request of [...this.#requests.values()]) this.#repeat(request);
    listener.onSession();
  }

  #request(given: Omit<PendingRequest, 'isSent'>): Cancel {
    const request = { ...given, isSent: false };
    const { id } = request.message;
    this.#requests.set(id, request);
    if (this.#closeReason === undefined) this.#send(request);
    else request.asker.fail(this.#closeReason);
    return () => {
      if (this.#requests.delete(id)) this.#session?.send({ type: 'withdraw', id });
    };
  }

  #send(request: PendingRequest): void {
    if (this.#session?.isPaused !== false) return;
    request.isSent = true;
    this.#session.send(request.message);
  }

  #repeat(request: PendingRequest): void {
    const { message, isSent, asker } = request;
    if (isSent && (message.type === 'command' || message.question.type === 'repair')) {
      // It may have taken effect, or have ended the server.
      const problem = 'the active server was lost before it answered';
      this.#requests.delete(message.id);
      asker.fail(new ConclaveError('TIMEOUT', `${problem}; check whether it has taken effect`));
      return;
    }
    // A subscription may have missed steps, so it continues from the current snapshot.
    if (message.type === 'question' && message.question.type === 'watch') {
      const question = { ...message.question, type: 'read' } as Question;
      request.message = { ...message, question };
    }
    this.#send(request);
  }

  #handle(session: Session, message: FromActive): void {
    if (message.type === 'answer') this.#requests.get(message.id)?.asker.answer(message.answer);
    else if (message.type === 'done') {
      const { asker, done } = this.#requests.get(message.id) ?? {};
      if (message.error !== undefined) asker?.fail(failureError(message.error));
      else done?.();
    } else if (message.type === 'health') session.health = message.health;
    else if (message.type === 'pause') {
      session.isPaused = true;
      session.send({ type: 'paused' });
    } else this.#parts.listener.onMessage(message);
  }
}
