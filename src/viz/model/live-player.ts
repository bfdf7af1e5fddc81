/**
 * What happens on worker threads, now or as a trace has it. Of a running system the page keeps the
 * recent past, in which one can go back; the present goes on meanwhile. It is shown a moment late,
 * so that what happened on different threads has arrived and is in order.
 */
import type { Address, Micros } from '../../../actors/ports.js';
import type { Histories, HistoryOperation, SimAction } from '../../sim/index.js';
import type { TraceEvent, TraceHeader } from '../../trace/record.js';
import { OperationLog } from '../live/operation-log.js';
import { REAL_LINKS } from '../live/protocol.js';
import { type Flight, isLostAtOnce } from './flights.js';
import { type ActionType, Playback } from './playback.js';

/** Events that are kept; then the older half is forgotten. */
const EVENTS_MAX = 200_000;
/** How late the present is shown. */
const LATE_MICROS = 450_000;
/** A message that takes microseconds is drawn for so much of the page's time. */
const SHOWN_MS = 350;
/** Clients that have done nothing for so long have stopped. */
const USED_MS = 1_500;
/** There are few of these, and they matter. */
const ALWAYS_SHOWN = /Vote|TimeoutNow|Snapshot/;
const OF_LINKS: readonly ActionType[] = ['cut', 'mend', 'slow', 'lose', 'partition', 'heal'];

/** How things are done in a running system. */
export interface LiveLine {
  /** Why nothing can be done; undefined when it can. */
  readonly refusal: string | undefined;
  /** A MapReduce job can be run, to be looked at. */
  readonly hasJob: boolean;
  readonly act: (action: SimAction) => void;
  /** Sends a line to the store, as any client would; resolves with the reply. */
  readonly command: (line: string) => Promise<CommandReply>;
}

export interface CommandReply {
  readonly isError: boolean;
  readonly text: string;
}

export interface LiveOptions {
  readonly title: string;
  readonly header: TraceHeader;
  /** Undefined: it is a trace, and nothing more comes. */
  readonly line?: LiveLine;
  /** Milliseconds of any clock. */
  readonly now: () => number;
  /** Nothing is to fly about: messages are in the space–time diagram only. */
  readonly isStill?: boolean;
}

export class LivePlayer extends Playback {
  readonly #options: LiveOptions;
  /** What the system's time was ahead of the page's clock, when it was heard last. */
  #aheadMicros = 0;
  #isFollowing: boolean;
  readonly #operations = new OperationLog();
  #histories: Histories | undefined;
  /** By the page's clock. */
  #usedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: LiveOptions) {
    super();
    this.#options = options;
    this.#isFollowing = options.line !== undefined;
  }

  /** What has happened; `now` is the time of the system. */
  hear(events: readonly TraceEvent[], now: Micros): void {
    const isFirst = this.recording.length === 0;
    for (const event of events) this.recording.add(event);
    const ahead = now - this.#options.now() * 1000;
    // The fastest delivery is the best estimate; a clock that was set, or a new line, is believed.
    const isFar = Math.abs(ahead - this.#aheadMicros) > LATE_MICROS;
    this.#aheadMicros = isFirst || isFar ? ahead : Math.max(ahead, this.#aheadMicros);
    if (this.recording.length > EVENTS_MAX) this.#forget(this.recording.length - EVENTS_MAX / 2);
  }

  /** Takes the operations of clients that use the store for the page. */
  hearOperations(operations: readonly HistoryOperation[]): void {
    if (operations.length === 0) return;
    for (const operation of operations) this.#operations.add(operation);
    this.#histories = { kv: this.#operations.all };
    this.#usedAtMs = this.#options.now();
  }

  /** Such clients are at it. */
  get isUsed(): boolean {
    return this.#options.now() - this.#usedAtMs < USED_MS;
  }

  override get clients(): readonly Address[] {
    return [...super.clients, ...this.#operations.clients];
  }

  /** Undefined until such clients have begun. */
  override get histories(): Histories | undefined {
    return this.#histories;
  }

  /** Undefined: it is a trace. */
  get line(): LiveLine | undefined {
    return this.#options.line;
  }

  override get title(): string {
    return this.#options.title;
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
    return Math.max(this.startTime, now - LATE_MICROS);
  }

  /** The present is shown, and goes on being shown. */
  override get isAtEnd(): boolean {
    return this.#options.line === undefined ? super.isAtEnd : this.#isFollowing;
  }

  override refusalOf(action: ActionType): string | undefined {
    const { line } = this.#options;
    if (line === undefined) return 'This is a trace of worker threads: it can only be looked at.';
    if (action === 'jump') return 'The clock of a running system is not ours to set.';
    const isReal = this.recording.servers.names.length > 0 && OF_LINKS.includes(action);
    return line.refusal ?? (isReal ? REAL_LINKS : undefined);
  }

  /** It is done now, whatever moment is shown. */
  override act(action: SimAction): void {
    this.#options.line?.act(action);
  }

  override advance(micros: Micros): void {
    const until = this.time + micros;
    // A slow page does not fall behind; who wants slow motion does.
    if ((this.#isFollowing && this.speed >= 1) || until >= this.endTime) this.toEnd();
    else this.seek(until);
  }

  override toEnd(): void {
    this.#isFollowing = true;
    const { endTime } = this;
    super.show(this.recording.positionAt(endTime), endTime);
  }

  /** Messages take microseconds here: each is drawn for a moment, whatever the speed. */
  override flightsShown(limit: number): readonly Flight[] {
    const { recording, time, position } = this;
    if (this.#options.isStill === true) return [];
    const since = time - this.#shownMicros;
    const all = recording.flights.between(since, time, position).filter((flight) => {
      const { sentAt, arrivesAt = sentAt } = flight;
      return sentAt >= since || arrivesAt >= time;
    });
    // The same ones for as long as they are drawn: a share by number, and all that are rare.
    let share = 1;
    while (all.length / share > limit) share *= 2;
    const isChosen = ({ message, kind }: Flight) => {
      return message % share === 0 || ALWAYS_SHOWN.test(kind);
    };
    return all.filter(isChosen).slice(-limit).reverse();
  }

  override wayOf(flight: Flight): number {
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

  #forget(count: number): void {
    const { position, time } = this;
    const wasFollowing = this.#isFollowing;
    this.recording.drop(count);
    this.show(Math.max(0, position - count), Math.max(time, this.startTime));
    this.#isFollowing = wasFollowing;
  }
}
