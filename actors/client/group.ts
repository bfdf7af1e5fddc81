/**
 * A client's connection to one replica group. It runs the `rsm-client` statechart
 * (`machines/rsm/client.ts`) and performs its effects: it sends the requests of the shards that the
 * group owns, hands back the requests of failed messages, and probes for a new leader.
 */
import type { SnapshotFrom } from 'xstate';
import { limit } from '../../machines/limits.js';
import {
  type RsmClientEffect,
  type RsmClientEvent,
  rsmClientMachine,
} from '../../machines/rsm/client.js';
import type { GroupId } from '../../machines/shards/configuration.js';
import { createStepper } from '../../machines/step.js';
import type { Address, Micros } from '../ports.js';
import { answerIn, type BatchAnswer, qualifiedBySender } from '../rsm/wire.js';
import { AdaptiveTimeout } from './adaptive-timeout.js';
import { BatchPolicy, type SentMessage } from './batch-policy.js';
import type { Call, ClientHost, ClientSettings } from './host.js';
import { encodeMessage, takeMessage } from './message.js';
import { UNSHARDED } from './request.js';
import type { Batch, ShardQueue } from './shard-queue.js';
import type { Route } from './write-pipeline.js';
import type { WriteRounds } from './write-rounds.js';

/** The part of the client that its groups use. */
export interface GroupOwner {
  readonly settings: ClientSettings;
  readonly host: ClientHost;
  readonly rounds: WriteRounds;
  /** Schedules the queue for the next flush. */
  schedule(queue: ShardQueue): void;
  /** Handles the outcome of a batch. Without an answer, the batch must be retried. */
  settle(batch: Batch, answer: BatchAnswer | undefined): void;
  /** Called when every replica of the group has failed. */
  unreachable(group: Group): void;
}

/** Queries and commands travel in separate messages, because queries do not wait for a disk. */
interface Lane {
  readonly kind: Call['kind'];
  readonly policy: BatchPolicy;
  readonly timeout: AdaptiveTimeout;
}

/** A message in flight. */
export interface Message extends Call, SentMessage {
  readonly lane: Lane;
  readonly batches: readonly Batch[];
  abandonRequest(): void;
}

/** Shared by all groups, so that they share its cache of statechart transitions. */
const STEPPER = createStepper(rsmClientMachine);
const CALL_TIMEOUT_MICROS: Micros = 2_000_000;
/**
 * A flush sends about this much of a backlog of `once` commands. The rest waits in the client,
 * where `plain` commands, such as the renewal of a lock, overtake it.
 */
const FLUSH_BYTES = limit('client.flushBytes', 8 * 1024 * 1024, [2048, 16_384]);
/** A probe is a read without queries. Only a leader that a majority confirms executes a read. */
const PROBE = new Uint8Array(0);

export class Group {
  readonly gid: GroupId;
  /** The queues that have requests for this group. */
  readonly queues = new Set<ShardQueue>();
  readonly #owner: GroupOwner;
  readonly #reads: Lane;
  readonly #writes: Lane;
  #state: SnapshotFrom<typeof rsmClientMachine>;
  /** Replaced whenever the target changes. */
  #route: Route;
  #inFlight: readonly Message[] = [];
  /** The replicas that have not replied to their last probe yet. */
  readonly #probed = new Set<Address>();
  /**
   * The replicas that have not replied since a message to them timed out (`slow`), or since a probe
   * did (`unreachable`). A slow disk delays only messages, whereas a partition also loses probes.
   */
  readonly #silent = new Map<Address, 'slow' | 'unreachable'>();
  /** A reply has arrived since the progress timer was set. */
  #hasProgress = false;

  constructor(gid: GroupId, nodes: readonly Address[], owner: GroupOwner) {
    this.gid = gid;
    this.#owner = owner;
    this.#reads = this.#createLane('rsmRead');
    this.#writes = this.#createLane('rsmSubmit');
    [this.#state] = STEPPER.initial({ ...owner.settings, nodes });
    this.#route = { to: this.target };
  }

  /** The replica that receives the requests, which is the presumed leader. */
  get target(): Address {
    return this.#state.context.target;
  }

  has(node: Address): boolean {
    return this.#state.context.nodes.includes(node);
  }

  get batchesInFlight(): readonly Batch[] {
    return this.#inFlight.flatMap(({ batches }) => batches);
  }

  dispatch(event: RsmClientEvent): void {
    const [state, effects] = STEPPER.step(this.#state, event);
    this.#state = state;
    if (this.#route.to !== this.target) this.#route = { to: this.target };
    for (const effect of effects) this.#perform(effect);
  }

  /** Hands back the requests in flight, except for those that were sent to `leader`. */
  recall(leader?: Address): void {
    for (const message of this.#inFlight) if (message.to !== leader) this.#takeBack(message);
    this.scheduleQueues();
  }

  #perform(effect: RsmClientEffect): void {
    switch (effect.type) {
      case 'send':
        this.#send(this.#reads, effect.to);
        this.#send(this.#writes, effect.to);
        break;
      case 'resend':
        this.recall(effect.to);
        break;
      case 'probe':
        for (const node of effect.nodes) this.#probe(node);
        if (this.#needsProbe(this.target)) this.#probe(this.target);
        break;
      case 'unreachable':
        this.#owner.unreachable(this);
        break;
      case 'setTimer':
        if (effect.timer === 'progress') this.#hasProgress = false;
        this.#owner.host.setTimer(effect.delayMicros, this.#timers[effect.timer]);
        break;
    }
  }

  readonly #timers = {
    backoff: (): void => this.dispatch({ type: 'backoffTimer' }),
    progress: (): void => {
      const isWaiting = this.#inFlight.length + this.#queued(true) + this.#queued(false) > 0;
      if (this.#hasProgress) this.dispatch({ type: 'progressed' });
      else this.dispatch({ type: isWaiting ? 'stalled' : 'drained' });
    },
  };

  // ---- sending

  /** Sends the lane's queued requests, if its batch policy allows it. */
  #send(lane: Lane, to: Address): void {
    const { host, rounds, settings } = this.#owner;
    const isRead = lane === this.#reads;
    const isInRounds = !isRead && !lane.policy.isPipelining;
    if (isInRounds && rounds.isHolding) return;
    if (!lane.policy.mayLeave(this.#queued(isRead), to)) return;
    const now = host.now();
    const batches: Batch[] = [];
    const budgetBytes = FLUSH_BYTES() / this.queues.size;
    for (const queue of this.queues) {
      if (isRead) queue.takeReads(batches);
      else queue.takeWrites(batches, this.#route, now - settings.sessionTtlMicros / 2, budgetBytes);
    }
    while (batches.length > 0) {
      const message = this.#createMessage(lane, to, takeMessage(batches), now);
      this.#inFlight = [...this.#inFlight, message];
      lane.policy.sent(message);
      if (isInRounds) rounds.sent(message);
      host.send(message);
    }
  }

  #createMessage(lane: Lane, to: Address, batches: readonly Batch[], sentAt: Micros): Message {
    let count = 0;
    let sizeBytes = 0;
    for (const batch of batches) {
      if (batch.kind !== 'open') count += batch.requests.length;
      sizeBytes += batch.sizeBytes;
    }
    let waiterCount = 0;
    const message: Message = {
      to,
      kind: lane.kind,
      timeoutMicros: lane.timeout.micros,
      lane,
      batches,
      sentAt,
      count,
      sizeBytes,
      encode: () => encodeMessage(batches),
      answered: (from, payload) => this.#answered(message, from, payload),
      noReply: () => {
        // Report the actual wait, so that a call that failed early does not raise the timeout.
        lane.timeout.missed(this.#owner.host.now() - sentAt);
        if (!this.#silent.has(to)) this.#silent.set(to, 'slow');
        this.#failed(message, 'noReply', null);
      },
      // A message without waiters must not delay later requests.
      abandonRequest: () => {
        if (--waiterCount === 0) this.#takeBack(message);
      },
    };
    for (const { requests } of batches) {
      waiterCount += requests.length;
      for (const request of requests) {
        request.message = message;
        request.sendCount++;
        request.sentAt = sentAt;
      }
    }
    return message;
  }

  /**
   * Requests usually show whether the target is the leader. A silent target may have lost them, and
   * a new target gets no writes while earlier ones are in flight to another replica.
   */
  #needsProbe(target: Address): boolean {
    if (this.#silent.has(target)) return true;
    return this.#inFlight.some(({ lane, to }) => lane === this.#writes && to !== target);
  }

  /**
   * A probe always has the initial timeout, because the lanes' timeouts grow during a partition.
   * When the partition heals, the lost messages are resent without waiting for their timeout.
   */
  #probe(to: Address): void {
    if (this.#probed.has(to)) return;
    this.#probed.add(to);
    this.#sendEmptyRead(to, {
      answered: (_from, payload) => {
        this.#probed.delete(to);
        if (this.#silent.get(to) === 'unreachable') {
          for (const message of this.#inFlight) if (message.to === to) this.#takeBack(message);
        }
        this.#silent.delete(to);
        if (answerIn(payload)?.status === 'done') this.dispatch({ type: 'leaderFound', node: to });
      },
      noReply: () => {
        this.#probed.delete(to);
        this.#silent.set(to, 'unreachable');
      },
    });
  }

  #sendEmptyRead(to: Address, handlers: Pick<Call, 'answered' | 'noReply'>): void {
    const { host, settings } = this.#owner;
    const timeoutMicros = settings.callTimeoutMicros ?? CALL_TIMEOUT_MICROS;
    host.send({ to, kind: 'rsmRead', timeoutMicros, encode: () => PROBE, ...handlers });
  }

  // ---- replies and failures

  #answered(message: Message, from: Address, payload: Uint8Array): void {
    message.lane.timeout.answered();
    this.#silent.delete(message.to);
    const answer = answerIn(payload);
    if (answer === undefined) this.#failed(message, 'noReply', null);
    else if (answer.status !== 'done' && answer.status !== 'expired') {
      const reason = answer.status === 'busy' ? 'busy' : 'refused';
      this.#failed(message, reason, qualifiedBySender(from, answer.leader));
    } else if (this.#remove(message)) this.#executed(message, answer, payload.length);
  }

  #executed(message: Message, answer: BatchAnswer, replyBytes: number): void {
    const { lane, to } = message;
    const { host, rounds } = this.#owner;
    this.#hasProgress = true;
    this.dispatch({ type: 'answered', node: to });
    const queued = this.#queued(lane === this.#reads);
    lane.policy.answered(message, replyBytes, queued);
    rounds.answered(message, host.now());
    // A round already waits for the callers that have just been answered, and a backlog already
    // fills the next message.
    const hasBacklog = message.batches.some(({ queue }) => queue.hasBacklog);
    const isGathered = lane === this.#writes && (rounds.isHolding || hasBacklog);
    if (!isGathered) lane.policy.waitForCallers(message, queued);
    try {
      this.#settleBatches(message, answer);
    } finally {
      // This schedules a flush. It comes last, so that the callers resume before that flush.
      rounds.ended(message);
      this.scheduleQueues();
    }
  }

  #settleBatches({ batches }: Message, answer: BatchAnswer): void {
    const answers = batches.map(({ queue }, at) => {
      // The reply of a sharded group has one result per batch, which is that shard's answer.
      const result = answer.status === 'done' ? answer.results[at] : undefined;
      return queue.shard === UNSHARDED ? answer : result && answerIn(result);
    });
    this.#handBack(batches, answers);
  }

  /** Updates every queue first, so that a callback that throws blocks no shard's later writes. */
  #handBack(batches: readonly Batch[], answers: readonly (BatchAnswer | undefined)[] = []): void {
    for (const [at, batch] of batches.entries()) batch.queue.returned(batch, answers[at]?.status);
    for (const [at, batch] of batches.entries()) this.#owner.settle(batch, answers[at]);
  }

  /**
   * The chart receives the failure even if no request waits for the message any more. Otherwise a
   * client whose callers all use short timeouts would keep sending to a dead replica.
   */
  #failed(message: Message, reason: 'refused' | 'busy' | 'noReply', leader: Address | null): void {
    // A replica that is not the leader will refuse the later messages too. After any failure, the
    // retry of a write would wait for the later writes, which may be lost too (`WritePipeline`).
    const { lane, to } = message;
    const line = this.#inFlight.filter((it) => it.lane === lane && it.to === to);
    const at = reason === 'refused' || lane === this.#writes ? line.indexOf(message) : -1;
    for (const failed of at < 0 ? [message] : line.slice(at)) this.#takeBack(failed);
    this.dispatch({ type: 'failed', node: message.to, reason, leader });
  }

  /** Stops waiting for a message and hands back its batches. It may already have been executed. */
  #takeBack(message: Message): void {
    if (!this.#remove(message)) return;
    message.lane.policy.unanswered(message);
    this.#owner.rounds.ended(message);
    this.#handBack(message.batches);
    this.scheduleQueues();
  }

  /** Removes a message from those in flight. Returns false if it was already removed. */
  #remove(message: Message): boolean {
    if (!this.#inFlight.includes(message)) return false;
    this.#inFlight = this.#inFlight.filter((it) => it !== message);
    for (const { requests } of message.batches) for (const it of requests) it.message = undefined;
    return true;
  }

  // ---- queues

  /** The number of queued queries (or commands). Drops the queues with nothing to send here. */
  #queued(isRead: boolean): number {
    let count = 0;
    for (const queue of this.queues) {
      if (queue.gid !== this.gid || queue.isBackingOff || !queue.hasWork) this.queues.delete(queue);
      else count += queue.countOf(isRead);
    }
    return count;
  }

  scheduleQueues(): void {
    for (const queue of this.queues) this.#owner.schedule(queue);
  }

  #createLane(kind: Call['kind']): Lane {
    const { host } = this.#owner;
    const policy = new BatchPolicy({
      now: () => host.now(),
      setTimer: (delayMicros, fire) => host.setTimer(delayMicros, fire),
      onReady: () => this.scheduleQueues(),
      sendEmptyRead: (to, done) => {
        this.#sendEmptyRead(to, {
          answered: (_from, payload) => done(answerIn(payload)?.status === 'done'),
          noReply: () => done(false),
        });
      },
    });
    const { callTimeoutMicros = CALL_TIMEOUT_MICROS } = this.#owner.settings;
    return { kind, policy, timeout: new AdaptiveTimeout(callTimeoutMicros) };
  }
}
