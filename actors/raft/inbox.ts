/**
 * Batches the inputs of one turn into as few events as possible. Peer messages and timers keep
 * their order, and successful append replies from the same follower are merged. Proposals follow in
 * one event (more if they are large), and then all reads in one event.
 */

import { limit } from '../../machines/limits.js';
import type { EventOf, RaftEvent, SnapshotBytes } from '../../machines/raft/messages.js';
import type { Draft } from '../../machines/raft/state.js';
import { MalformedMessage } from '../codec/fields.js';
import type { LogCache } from '../log-cache.js';
import type { ActorPorts, Envelope, Input, LoggerPort, Turn } from '../ports.js';
import { type Caller, decodeAdminRequest } from './clients.js';
import { packCommands } from './entries.js';
import { decodeMessage } from './wire.js';

/** The approximate size limit of one `propose` event, and thus of its log record. */
const PROPOSE_BYTES_MAX = limit('raft.proposeBytes', 4 * 1024 * 1024, [1, 256]);

/** The event that the service sends with `complete('service', …)` when a snapshot is ready. */
export interface SnapshotTaken {
  readonly type: 'snapshotTaken';
  /** The last entry that the snapshot covers. It must already be applied. */
  readonly index: number;
  /** The node keeps these bytes without copying them. A file must already be durable. */
  readonly bytes: SnapshotBytes;
}

/** The failure hint that a host sends with `complete('hints', …)`. */
export type LeaderDown = Omit<EventOf<'leaderDown'>, 'now'>;

/** The suspicion that a host sends with `complete('hints', …)`, to wake a sleeping group. */
export type Wake = Omit<EventOf<'wake'>, 'now'>;

export function eventsOf(
  inputs: readonly Input[],
  turn: Turn,
  { logger, log }: Pick<ActorPorts, 'logger'> & { readonly log?: LogCache },
): RaftEvent[] {
  const inbox = new Inbox(turn, logger, log?.retainedBytesMax);
  for (const input of inputs) inbox.take(input);
  return inbox.events();
}

type AppendResult = Extract<RaftEvent, { type: 'appendResult' }>;

class Inbox {
  readonly #turn: Turn;
  readonly #logger: LoggerPort;
  readonly #retainedBytesMax: number | undefined;
  readonly #events: RaftEvent[] = [];
  #proposals: Envelope[] = [];
  #proposalBytes = 0;
  readonly #reads: Caller[] = [];

  constructor(turn: Turn, logger: LoggerPort, retainedBytesMax: number | undefined) {
    this.#retainedBytesMax = retainedBytesMax;
    this.#turn = turn;
    this.#logger = logger;
  }

  take(input: Input): void {
    const { now } = this.#turn;
    if (input.type === 'persisted') {
      this.#events.push({
        type: 'persisted',
        upTo: input.upTo,
        syncMicros: input.syncMicros ?? 0,
        now,
      });
    } else if (input.type === 'timer') this.#events.push(this.#timer(input.timer));
    else if (input.type === 'message') this.#takeMessage(input.envelope);
    else if (input.type === 'completed') {
      this.#events.push({ ...(input.event as SnapshotTaken | LeaderDown | Wake), now });
    }
  }

  events(): RaftEvent[] {
    this.#flush();
    const { now } = this.#turn;
    const waiters = this.#reads;
    if (waiters.length > 0) this.#events.push({ type: 'readsRequested', now, waiters });
    return this.#events;
  }

  #timer(timer: string): RaftEvent {
    const { now } = this.#turn;
    if (timer === 'heartbeat') {
      const retainedBytesMax = this.#retainedBytesMax;
      const type = 'heartbeatTimer';
      return retainedBytesMax === undefined ? { type, now } : { type, now, retainedBytesMax };
    }
    if (timer === 'reserve') return { type: 'reserveTimer', now };
    if (timer === 'silence') return { type: 'silenceTimer', now };
    return { type: 'electionTimer', now, draw: this.#turn.draw() };
  }

  #takeMessage(envelope: Envelope): void {
    const { kind, from, correlation } = envelope;
    if (kind === 'raftPropose') this.#propose(envelope);
    else if (kind === 'raftRead') this.#reads.push({ client: from, correlation });
    else {
      // Drop a malformed message, such as one from another version. Raft tolerates lost messages.
      try {
        this.#push(envelope);
      } catch (error) {
        if (!(error instanceof MalformedMessage)) throw error;
        this.#logger.log('warn', `dropped a '${kind}' from '${from}': ${error.message}`);
      }
    }
  }

  #push(envelope: Envelope): void {
    const { now } = this.#turn;
    if (envelope.kind === 'raftAdmin') {
      this.#events.push(decodeAdminRequest(envelope, now));
      return;
    }
    const event = decodeMessage(envelope, now);
    if (event?.type === 'appendResult') this.#pushAnswer(event);
    else if (event !== undefined) this.#events.push(event);
  }

  #pushAnswer(event: AppendResult): void {
    const before = this.#events.findLast((it): it is AppendResult => {
      return it.type === 'appendResult' && it.from === event.from;
    }) as Draft<AppendResult> | undefined;
    if (before?.isSuccess && event.isSuccess && before.term === event.term) {
      before.matchIndex = Math.max(before.matchIndex, event.matchIndex);
      before.round = Math.max(before.round, event.round);
    } else this.#events.push(event);
  }

  #propose(envelope: Envelope): void {
    this.#proposals.push(envelope);
    this.#proposalBytes += envelope.payload.length;
    if (this.#proposalBytes >= PROPOSE_BYTES_MAX()) this.#flush();
  }

  #flush(): void {
    const proposals = this.#proposals;
    if (proposals.length === 0) return;
    this.#proposals = [];
    this.#proposalBytes = 0;
    this.#events.push({
      type: 'propose',
      now: this.#turn.now,
      count: proposals.length,
      entries: packCommands(proposals.map(({ payload }) => payload)),
      waiters: proposals.map(({ from, correlation }): Caller => ({ client: from, correlation })),
    });
  }
}
