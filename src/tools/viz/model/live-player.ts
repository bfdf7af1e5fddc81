/**
 * Plays back a system on worker threads, either live or from a trace file. For a live system it
 * keeps the recent past, which the user can browse while new events keep arriving. The present is
 * shown with a short delay, so that the events of all threads have arrived and are in order.
 */

import type { Address, Micros } from '../../../../actors/ports.js';
import { plural } from '../../../runtime/support/counts.js';
import type { TraceEvent, TraceHeader } from '../../../runtime/trace/record.js';
import { isSystemActor } from '../../../runtime/trace/samples.js';
import type { Histories, HistoryOperation, SimAction } from '../../sim/index.js';
import { OperationLog } from '../live/operation-log.js';
import { type BrowserRequest, HEARTBEAT_MS, REAL_LINKS } from '../live/protocol.js';
import { USER_SYSTEM } from './describer.js';
import { type Flight, isLostAtOnce, isRare } from './flights.js';
import { isJobActor } from './groups.js';
import { PartitionMerger } from './partitions.js';
import { type ActionType, Playback } from './playback.js';
import { isCoordinator } from './tasks.js';
import { obstacleOf } from './waiting-messages.js';

/** Maximum number of events kept. Beyond it, the older half is dropped. */
const EVENTS_MAX = 200_000;
/** The delay with which the present is shown. */
const LATE_MICROS = 450_000;
/** How long a message is animated on screen, even if it took only microseconds. */
const SHOWN_MS = 350;
/** After one of these events, a waiting message may be able to arrive. */
const REPAIRS: ReadonlySet<TraceEvent['type']> = new Set(['fault', 'restart', 'resume']);
/** A reliable message that no fault holds back arrives within this time. */
const RELIABLE_WITHIN_MICROS = 5_000_000;
const LINK_ACTIONS: readonly ActionType[] = ['cut', 'mend', 'slow', 'lose', 'partition', 'heal'];

export type ConnectionState = 'live' | 'not responding' | 'disconnected';

/** The connection through which the visualizer acts on a running system. */
export interface LiveConnection {
  readonly state: ConnectionState;
  /** The reason why actions are disabled, or undefined if they are allowed. */
  readonly refusal: string | undefined;
  /** True if the user can start a demo MapReduce job. */
  readonly hasJob: boolean;
  readonly hasCommands: boolean;
  /** True while the server runs its test clients. */
  readonly hasTestClients?: boolean;
  /** See `Hello.takesEvents`. */
  readonly takesEvents?: boolean;
  readonly act: (action: SimAction) => void;
  /** Sends a command line or an action. Resolves with the reply or an error, and never rejects. */
  readonly request: (request: BrowserRequest) => Promise<CommandReply>;
}

export interface CommandReply {
  readonly isError: boolean;
  readonly text: string;
}

export interface LiveOptions {
  readonly title: string;
  readonly header: TraceHeader;
  /** Undefined when playing a trace file. */
  readonly line?: LiveConnection;
  /** Returns the current time in milliseconds. The epoch does not matter. */
  readonly now: () => number;
  /** Disables message animation. Messages then appear only in the space–time diagram. */
  readonly isMotionReduced?: boolean;
}

export class LivePlayer extends Playback {
  readonly #options: LiveOptions;
  /** The estimated offset of the system's clock from the browser's clock. */
  #aheadMicros = 0;
  /** The system's time in its latest message. */
  #reportedAt: Micros = 0;
  /** The time of the last event in `REPAIRS`. */
  #repairedAt: Micros = 0;
  #isFollowing: boolean;
  readonly #operations = new OperationLog();
  readonly #partitions = new PartitionMerger();
  #histories: Histories | undefined;

  constructor(options: LiveOptions) {
    super();
    this.#options = options;
    this.#isFollowing = options.line !== undefined;
    this.recording.flights.isComplete = options.header.scenario !== null;
    this.recording.reportsTransitions = options.header.version >= 3;
    const { systemActors } = options.header.options;
    if (!Array.isArray(systemActors)) return;
    this.recording.describer = USER_SYSTEM;
    this.recording.declareActors(systemActors.map(String));
  }

  /** Adds new events. `now` is the system's current time. */
  addEvents(events: readonly TraceEvent[], now: Micros): void {
    const isFirst = this.recording.length === 0;
    // The header of `visualize` or of a trace file does not say what kind of actors will start.
    if (events.some((it) => it.type === 'state' && isSystemActor(it.shown))) {
      this.recording.describer = USER_SYSTEM;
    }
    for (const event of events) {
      const merged = this.#partitions.merge(event);
      if (merged !== undefined) this.recording.add(merged);
      if (REPAIRS.has(event.type)) this.#repairedAt = event.at;
      if (event.type === 'gap') this.#endUnseenFlights(event.at);
    }
    const overdueAt = now - RELIABLE_WITHIN_MICROS;
    if (this.#repairedAt < overdueAt) this.#endUnseenFlights(overdueAt);
    this.#reportedAt = now;
    const ahead = now - this.#options.now() * 1000;
    // The fastest delivery gives the best estimate. A large jump (a clock change or a reconnect)
    // resets the estimate.
    const isFar = Math.abs(ahead - this.#aheadMicros) > LATE_MICROS;
    this.#aheadMicros = isFirst || isFar ? ahead : Math.max(ahead, this.#aheadMicros);
    if (this.recording.length > EVENTS_MAX) this.#forget(this.recording.length - EVENTS_MAX / 2);
  }

  /** Adds operations of the checked clients that the visualizer started. */
  addOperations(operations: readonly HistoryOperation[]): void {
    if (operations.length === 0) return;
    for (const operation of operations) this.#operations.add(operation);
    this.#histories = { kv: this.#operations.all };
  }

  override get clients(): readonly Address[] {
    return [...super.clients, ...this.#operations.clients];
  }

  /** Undefined until the checked clients have started. */
  override get histories(): Histories | undefined {
    return this.#histories;
  }

  /** Undefined when playing a trace file. */
  get line(): LiveConnection | undefined {
    return this.#options.line;
  }

  /** For a sharded store, the title includes the number of groups at the moment shown. */
  override get title(): string {
    const { title, line } = this.#options;
    const members = this.recording.shardsAt(this.position)?.groups.filter((it) => it.isMember);
    const groups = members && plural(members.length, 'group');
    return [line?.state, title, groups].filter(Boolean).join(' · ');
  }

  override get header(): TraceHeader {
    return this.#options.header;
  }

  override get isOver(): boolean {
    return this.#options.line === undefined && this.isAtEnd;
  }

  override get startTime(): Micros {
    return this.recording.timeOf(1);
  }

  override get endTime(): Micros {
    const { endAt } = this.recording;
    if (this.#options.line === undefined) return endAt;
    const now = Math.round(this.#options.now() * 1000 + this.#aheadMicros);
    // The clock stops when the system's next heartbeat is overdue.
    const latest = this.#reportedAt + 2 * HEARTBEAT_MS * 1000;
    return Math.max(this.startTime, Math.min(now - LATE_MICROS, latest));
  }

  /** For a live system, true while the view follows the present. */
  override get isAtEnd(): boolean {
    return this.#options.line === undefined ? super.isAtEnd : this.#isFollowing;
  }

  override get isPaced(): boolean {
    return super.isPaced && !(this.#isFollowing && this.line !== undefined);
  }

  override refusalOf(action: ActionType, actor: Address = ''): string | undefined {
    const { line } = this.#options;
    if (line === undefined) return 'This is a recorded trace, so it is read-only.';
    if (action === 'jump') return 'The clock of a running system cannot be changed.';
    if (line.hasJob && isJobActor(actor)) {
      if (this.recording.stateOf(actor, this.recording.length).hasStopped)
        return `${actor} has exited.`;
      if (isCoordinator(actor)) return 'The job needs its coordinator. Select a worker.';
    }
    const isReal = this.recording.servers.names.length > 0 && LINK_ACTIONS.includes(action);
    return line.refusal ?? (isReal ? REAL_LINKS : undefined);
  }

  /** Applies the action to the live system now, even if an earlier moment is shown. */
  override act(action: SimAction): void {
    this.#options.line?.act(action);
  }

  override advance(micros: Micros): void {
    const until = this.time + micros;
    // Keep up with the present even if rendering is slow, unless the user chose slow motion.
    if ((this.#isFollowing && this.speed >= 1) || until >= this.endTime) this.toEnd();
    else this.seek(until);
  }

  override toEnd(): void {
    this.#isFollowing = true;
    const { endTime } = this;
    super.show(this.recording.positionAt(endTime), endTime);
  }

  /** Real messages take microseconds, so each is drawn for `SHOWN_MS` at any playback speed. */
  override flightsShown(limit: number): readonly Flight[] {
    if (this.isPaced) return super.flightsShown(limit);
    const { recording, time, position } = this;
    if (this.#options.isMotionReduced === true) return [];
    const since = time - this.#shownMicros;
    const all = recording.flights.between(since, time, position).filter((flight) => {
      const { sentAt, arrivesAt = sentAt } = flight;
      return !flight.isInternal && (sentAt >= since || arrivesAt >= time);
    });
    // Sample by message number, so that the same messages stay visible from frame to frame.
    let share = 1;
    while (all.length / share > limit) share *= 2;
    const isChosen = (flight: Flight) => flight.message % share === 0 || isRare(flight);
    return all.filter(isChosen).slice(-limit).reverse();
  }

  override progressOf(flight: Flight): number {
    if (this.isPaced) return super.progressOf(flight);
    const { sentAt, arrivesAt = sentAt } = flight;
    const takes = isLostAtOnce(flight) ? 0 : arrivesAt - sentAt;
    const way = (this.time - sentAt) / Math.max(this.#shownMicros, takes);
    return Math.min(1, Math.max(0, way));
  }

  protected override show(position: number, time: Micros): void {
    this.#isFollowing = false;
    super.show(position, time);
  }

  get #shownMicros(): number {
    return SHOWN_MS * 1000 * this.speed;
  }

  /**
   * A thread that is busy, or is killed, omits deliveries from the trace. This ends the old
   * reliable messages that no fault holds back, so that a later fault does not show them waiting.
   */
  #endUnseenFlights(at: Micros): void {
    const { recording } = this;
    const { flights, length: position } = recording;
    if (flights.isComplete || flights.reliableActors.size === 0) return;
    const mayArrive = (it: Flight) =>
      !flights.isReliable(it) || obstacleOf({ recording, position }, it) !== undefined;
    flights.noteGap(at, position, mayArrive);
  }

  #forget(count: number): void {
    const { position, time } = this;
    const wasFollowing = this.#isFollowing;
    this.recording.drop(count);
    this.show(Math.max(0, position - count), Math.max(time, this.startTime));
    this.#isFollowing = wasFollowing;
  }
}

/** Returns a playback without actors, to show until a live system or a trace has loaded. */
export function emptyPlayer(): LivePlayer {
  const header: TraceHeader = {
    trace: 'conclave',
    version: 1,
    host: 'threads',
    seed: null,
    scenario: null,
    options: {},
  };
  return new LivePlayer({ title: '', header, now: () => 0 });
}
