/**
 * The part that the links of servers and of remote callers have in common. A link has one session
 * at a time, and repeats its pending questions in each new one. Its listener repeats the calls.
 */
import type { Address } from '../../../../../actors/ports.js';
import { failureError } from '../../../../runtime/host/failure.js';
import { ConclaveError } from '../../../../runtime/support/errors.js';
import type { EventLoop } from '../../../../runtime/support/event-loop.js';
import type { Asker } from '../../application/snapshot-reader.js';
import type { Question } from '../../threads/feed.js';
import { type Cancel, randomId } from '../table/client.js';
import type { Carried, Command, FromActive, HealthReport, ToActive } from './messages.js';
import { type Frame, isUnknownSession, SILENCE_MS_MAX, Stream, TRAFFIC } from './stream.js';

/** The health of a server that has been silent for this long is unknown. */
const HEALTH_AGE_MS_MAX = 2_000;

export interface LinkListener {
  /** A new session takes calls. The pending ones must come first, in order. */
  onSession(): void;
  onMessage(message: FromActive & { type: 'reply' | 'resend' | 'crashed' }): void;
}

export interface Session {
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

export abstract class SessionLink {
  protected readonly loop: EventLoop;
  protected session: Session | undefined;
  protected closeReason: Error | undefined;
  readonly #listener: LinkListener;
  readonly #requests = new Map<number, PendingRequest>();
  #requestCount = 0;

  constructor(loop: EventLoop, listener: LinkListener) {
    this.loop = loop;
    this.#listener = listener;
  }

  /** Whether the link has a session with a server that is not silent. */
  get isConnected(): boolean {
    const { stream } = this.session ?? {};
    const isSilent = stream && this.loop.elapsedMs() - stream.heardMs > HEALTH_AGE_MS_MAX;
    return this.session !== undefined && !isSilent;
  }

  /** The last report of the active server, or undefined if none is known to serve. */
  get health(): HealthReport | undefined {
    const { isPaused, health } = this.session ?? {};
    return this.isConnected && !isPaused ? health : undefined;
  }

  /** Returns false if no session takes the call now. */
  call(call: Carried<'call'>): boolean {
    if (this.session?.isPaused !== false) return false;
    this.session.send(call);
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
    const { stream } = this.session ?? {};
    if (stream?.session !== frame.session) return;
    if (isUnknownSession(frame)) this.reopen();
    else stream.receive(frame);
  }

  tick(): void {
    const { stream } = this.session ?? {};
    if (stream === undefined) return;
    // A stream keeps all that it has sent. A new session has only the requests that still wait.
    const silentMs = this.loop.elapsedMs() - stream.heardMs;
    if (silentMs > SILENCE_MS_MAX) this.reopen();
    else stream.tick();
  }

  close(reason: Error): void {
    this.session?.stream?.close();
    this.session = undefined;
    this.closeReason = reason;
    for (const { asker } of [...this.#requests.values()]) asker.fail(reason);
    this.#requests.clear();
  }

  /** Replaces a session that has ended. */
  protected abstract reopen(): void;

  /** Starts a session whose messages go through a stream. It takes no requests until `resume`. */
  protected beginStream(transmit: (frame: readonly Uint8Array[]) => void): Session {
    const { loop } = this;
    return this.begin((deliver) => {
      const ends = { session: randomId(loop), direction: TRAFFIC.toActive, transmit, deliver };
      const stream = new Stream<ToActive, FromActive>({ loop, ...ends });
      return { send: (message) => stream.send(message), stream };
    });
  }

  protected begin(
    connect: (deliver: (message: FromActive) => void) => Pick<Session, 'send' | 'stream'>,
  ): Session {
    this.session?.stream?.close();
    const ends = connect((message) => this.session === session && this.handle(session, message));
    const session: Session = { ...ends, isPaused: true };
    this.session = session;
    return session;
  }

  protected resume(session: Session): void {
    session.isPaused = false;
    for (const request of [...this.#requests.values()]) this.#repeat(request);
    this.#listener.onSession();
  }

  #request(given: Omit<PendingRequest, 'isSent'>): Cancel {
    const request = { ...given, isSent: false };
    const { id } = request.message;
    this.#requests.set(id, request);
    if (this.closeReason === undefined) this.#send(request);
    else request.asker.fail(this.closeReason);
    return () => {
      if (this.#requests.delete(id)) this.session?.send({ type: 'withdraw', id });
    };
  }

  #send(request: PendingRequest): void {
    if (this.session?.isPaused !== false) return;
    request.isSent = true;
    this.session.send(request.message);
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

  protected handle(session: Session, message: FromActive): void {
    if (message.type === 'answer') this.#requests.get(message.id)?.asker.answer(message.answer);
    else if (message.type === 'done') {
      const { asker, done } = this.#requests.get(message.id) ?? {};
      if (message.error !== undefined) asker?.fail(failureError(message.error));
      else done?.();
    } else if (message.type === 'health') session.health = message.health;
    else if (message.type === 'pause') {
      session.isPaused = true;
      session.send({ type: 'paused' });
    } else if ('driver' in message) this.#listener.onMessage(message);
  }
}
