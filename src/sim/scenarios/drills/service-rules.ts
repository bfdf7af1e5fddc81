/** What a replica's service owes to its callers, its log and its leader's work, event by event. */
import type { Replicated } from '../../../../actors/rsm/replicated.js';
import { type Ground, MILLI, SECOND } from './drill.js';
import { TimeRules } from './log-time.js';
import { probeOf, TIMED } from './probe.js';
import { briefly, type ServiceHost } from './service-host.js';

export const MIB = 1024 * 1024;
export const LARGE_RESULT_BYTES = 16 * 1024;
const SILENT_MAX = 60 * SECOND;

export interface Call {
  readonly isRead: boolean;
  readonly parts: readonly Uint8Array[];
  /** The node has made sure that it may answer this read. */
  isConfirmed?: boolean;
  /** Where its commands stand in the log. */
  at?: { readonly index: number; readonly term: number };
}

export class ServiceRules {
  readonly #ground: Ground;
  readonly #state: Replicated;
  readonly #host: ServiceHost;
  readonly logBytesMax: number;
  readonly time: TimeRules;
  /** Those that have had no answer, by their correlations. */
  readonly calls = new Map<number, Call>();
  /** Bytes of entries that no snapshot has. */
  unsavedBytes = 0;
  isWorkWoken = false;

  constructor(ground: Ground, state: Replicated, host: ServiceHost) {
    this.#ground = ground;
    this.#state = state;
    this.#host = host;
    this.logBytesMax = ground.oneOf(-1, 0, 200, 64 * MIB);
    this.time = new TimeRules(state);
  }

  /** Each call is answered once. */
  tell(id: number, status: string, said: string | null = null): void {
    if (this.calls.delete(id)) this.#ground.owes('tells c', id, status, said);
  }

  tellWork(...what: readonly unknown[]): void {
    if (this.#host.work) this.#ground.owes('work:', ...what);
  }

  /** One call to work is in the mailbox at most. */
  wakeWork(): void {
    if (this.#host.work && !this.isWorkWoken) this.#ground.owes('completes work');
    this.isWorkWoken = true;
  }

  /** Reads that wait for the log's time. */
  get overdue(): readonly number[] {
    return [...this.calls].flatMap(([id, { isConfirmed }]) => (isConfirmed ? [id] : []));
  }

  /** They are answered, unless something is due first; then the log is to have the time. */
  read(ids: readonly number[]): void {
    const probe = probeOf(this.#state);
    const { lastApplied: index, timeMicros, offsetMicros } = this.#state;
    const nowMicros = this.time.now;
    for (const [call, context] of probe.calls.splice(0)) {
      if (call !== 'read') continue;
      this.#ground.same(context, { index, timeMicros, nowMicros, offsetMicros }, 'a read');
    }
    for (const id of ids) {
      const call = this.calls.get(id);
      if (call === undefined) continue;
      call.isConfirmed = true;
      const { parts } = call;
      if (probe.isDueAt(nowMicros) && parts.some((it) => it[0] === TIMED)) continue;
      this.tell(id, 'done', briefly(parts));
      const isLarge = parts.length === 1 && parts.every((it) => it.length >= LARGE_RESULT_BYTES);
      if (isLarge) this.#ground.owes('spares a copy');
    }
    if (this.overdue.length === 0 || this.time.told) return;
    this.time.tellTime();
    this.#ground.owes('completes rsm');
  }

  /** Whether the log needs the time: something is due, or will be and the log was long silent. */
  get isTimeWanted(): boolean {
    const { now, told } = this.time;
    const { due } = probeOf(this.#state);
    return !told && due > 0 && now >= Math.min(due, this.#state.timeMicros + SILENT_MAX);
  }

  watchDue(): void {
    const { due } = probeOf(this.#state);
    const delay = Math.min(SILENT_MAX, Math.max(100 * MILLI, due - this.time.now));
    if (due > 0) this.#ground.owes('sets due', delay);
  }

  /** All that was committed has been applied. */
  settled(): void {
    if (this.time.applied() !== 0) this.#ground.owes('warn');
    this.read(this.overdue);
    this.tellWork('settled');
    if (this.logBytesMax >= 0 && this.#isSnapshotDue) this.snapshot();
    if (this.time.leads) this.watchDue();
    if (this.time.leads && this.#host.isPressing) this.wakeWork();
  }

  snapshot(): void {
    if (this.unsavedBytes > 0) this.#ground.owes('takes a snapshot', this.#state.lastApplied);
    if (!this.#host.isWriting) this.unsavedBytes = 0;
  }

  get #isSnapshotDue(): boolean {
    const { sizeBytes, snapshotBytes } = this.#host.sizes;
    const halvesLongLog = sizeBytes > this.logBytesMax && this.unsavedBytes >= sizeBytes / 2;
    const shortensStart = this.unsavedBytes > 4 * MIB && this.unsavedBytes > snapshotBytes;
    return halvesLongLog || shortensStart || probeOf(this.#state).isShrunk;
  }
}
