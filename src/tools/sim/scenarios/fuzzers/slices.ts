/**
 * Fuzzes a service that catches up in slices. While it lags, it must not answer reads or take
 * snapshots, and its next slice must be scheduled. The slice may be delayed only if the replica has
 * just started, has never led, and has not finished replaying its initial log.
 */
import { LogCache } from '../../../../../actors/log-cache.js';
import type { Input, TimersPort } from '../../../../../actors/ports.js';
import { packCommands } from '../../../../../actors/raft/entries.js';
import { memorySource } from '../../../../../actors/raft/snapshot-store.js';
import { DEFAULT_RSM_OPTIONS, Rsm } from '../../../../../actors/rsm/rsm.js';
import { encodeCommand, encodeQueries } from '../../../../../actors/rsm/wire.js';
import type { RaftEvent } from '../../../../../machines/raft/messages.js';
import { type Fuzzer, type Ground, MILLI, type Move, SECOND } from '../fuzzer.js';
import { inMemorySnapshots } from '../memory-snapshots.js';
import { joined, messageOf, probed, probeOf, stateOf } from '../raft/fuzzers/probe.js';

const FOREIGN: readonly Input[] = [
  { type: 'timer', timer: 'election' },
  { type: 'completed', port: 'service', event: undefined },
];

export class SlicesFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #service: Rsm;
  readonly #log = new LogCache({ chunkBytes: 4096 });
  /** It executes all at once. */
  readonly #twin: ReturnType<typeof probed>;
  readonly #mailbox: Input[] = [];
  readonly #acknowledgesFirst: boolean;
  #now = 0;
  /** Undefined: it is patient, and has had no turn. */
  #restsUntil: number | undefined;
  #restsUpTo: number | undefined;
  #next: 'none' | 'soon' | 'rested' = 'none';
  #leads = false;
  #reads = 0;
  #savedIndex = 0;

  readonly #timers: TimersPort = {
    set: (timer, delay) => {
      if (timer !== 'slice') return;
      this.#ground.did('rests', delay);
      this.#mailbox.push({ type: 'timer', timer });
    },
    cancel: () => {},
  };

  readonly moves: readonly Move[] = [
    [30, () => this.#slice()],
    [10, () => this.#commit()],
    [3, () => this.#restore()],
    [6, () => this.#read()],
    [2, () => this.#changeOffice()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    const pieces = ground.some(2, () => 500);
    const yieldsAtStartup = !ground.oneIn(4);
    const acknowledgesFirst = ground.oneIn(2);
    this.#acknowledgesFirst = acknowledgesFirst;
    if (!yieldsAtStartup) this.#restsUntil = 0;
    this.#twin = probed(pieces);
    const complete = (port: string, event: unknown): void => {
      ground.did('completes', port);
      if (port === 'slice') this.#mailbox.push({ type: 'completed', port, event });
      else {
        const [index, bytes] = [this.#twin.lastApplied, joined(this.#twin.snapshot())];
        ground.same(event, { type: 'snapshotTaken', index, bytes }, 'its snapshot');
      }
    };
    const host = { log: this.#log, complete, snapshot: inMemorySnapshots(complete) };
    const pace = { sliceBytes: 400, wholeBytesMax: 600, yieldsAtStartup, acknowledgesFirst };
    this.#service = new (ground.part(Rsm))(probed(pieces), DEFAULT_RSM_OPTIONS, host, { pace });
    this.#service.begin({ send: ({ payload }) => ground.did('answers', joined(payload)[0]) });
    // So it takes a snapshot whenever it has caught up.
    this.#service.replicated.machine.hasShrunk = () => {
      ground.expect(this.#isCurrent, 'nothing is decided by a state that is behind');
      return true;
    };
    // What it finds on its disk.
    if (!ground.oneIn(4)) this.#restore();
  }

  check(): void {
    const { isCurrent, replicated } = this.#service;
    this.#ground.same(isCurrent, this.#isCurrent, 'whether it is current');
    if (isCurrent) this.#ground.same(stateOf(replicated), stateOf(this.#twin), 'its state');
    else this.#service.takeSnapshot();
    const executed = probeOf(replicated).calls.splice(0);
    this.#ground.expect(executed.filter(([it]) => it === 'apply').length <= 4, 'a turn is short');
  }

  finish(): void {
    for (let left = 2000; left > 0 && !this.#isCurrent; left--) this.#slice();
    this.#ground.expect(this.#isCurrent, 'it catches up');
  }

  get #isCurrent(): boolean {
    return this.#service.replicated.lastApplied === this.#twin.lastApplied;
  }

  #turn(...inputs: readonly Input[]): readonly RaftEvent[] {
    this.#restsUntil ??= this.#now + 20 * SECOND;
    this.#restsUpTo ??= this.#twin.lastApplied;
    const events: RaftEvent[] = [];
    const ports = { timers: this.#timers, logger: { log: () => {} } };
    const turn = { now: this.#now, draw: () => 0 };
    const rest = this.#service.receive([...inputs, ...FOREIGN], turn, ports, events);
    this.#ground.same(rest, FOREIGN, 'what it leaves to Raft');
    return events;
  }

  #slice(): void {
    const input = this.#mailbox.shift();
    if (input === undefined) return;
    this.#now += this.#ground.oneOf(0, 0, 1, 5, 20) * SECOND;
    const { lastApplied } = this.#service.replicated;
    this.#turn(input);
    if (this.#next === 'none') return;
    this.#next = 'none';
    const rests = this.#now < (this.#restsUntil ?? 0) && lastApplied < (this.#restsUpTo ?? 0);
    if (!this.#isCurrent && rests) {
      this.#next = 'rested';
      this.#ground.owes('rests', 30 * MILLI);
    }
    this.#goOn();
    if (this.#isCurrent) this.#answerReads(0);
  }

  #goOn(): void {
    if (this.#isCurrent) {
      if (this.#savedIndex < this.#twin.lastApplied) this.#ground.owes('completes service');
      this.#savedIndex = this.#twin.lastApplied;
    } else if (this.#next === 'none') {
      this.#next = 'soon';
      this.#ground.owes('completes slice');
    }
  }

  #answerReads(status: number): void {
    for (; this.#reads > 0; this.#reads--) this.#ground.owes('answers', status);
  }

  #commit(): void {
    this.#turn();
    const { replicated } = this.#service;
    const before = replicated.lastApplied;
    const isAtOnce = this.#isCurrent && (this.#leads || !this.#acknowledgesFirst);
    const { length } = this.#ground.some(8, (at) => {
      const index = this.#twin.lastApplied + 1;
      const entry = encodeCommand([new Uint8Array(70).fill(at)]);
      this.#log.append(index, 1, packCommands([entry]));
      this.#twin.apply(index, entry, false);
      this.#service.apply(index, 1, entry);
    });
    this.#ground.same(replicated.lastApplied > before, isAtOnce && length > 0, 'executed at once');
    this.#service.settle(this.#timers);
    this.#goOn();
  }

  #restore(): void {
    if (this.#leads) return;
    const index = this.#twin.lastApplied + 2;
    this.#twin.apply(index, encodeCommand([]), false);
    this.#log.reset(index);
    this.#savedIndex = index;
    const bytes = joined(this.#twin.snapshot());
    const isWhole = this.#ground.oneIn(3);
    if (isWhole) this.#service.restore(index, 1, bytes);
    else this.#service.restoreFrom(index, 1, memorySource(bytes));
    this.#ground.same(this.#isCurrent, isWhole || bytes.length <= 600, 'restored at once');
    this.#goOn();
  }

  #read(): void {
    if (!this.#leads) return;
    for (const event of this.#turn(messageOf('c', 'rsmRead', 1, encodeQueries([])))) {
      if (event.type === 'readsRequested') this.#service.readsConfirmed(event.waiters);
    }
    this.#reads++;
    if (this.#isCurrent) this.#answerReads(0);
  }

  #changeOffice(): void {
    this.#leads = !this.#leads;
    if (this.#leads) this.#service.elected(1);
    else this.#service.resigned();
    this.#answerReads(1);
    this.#restsUntil = 0;
    if (this.#next === 'rested') {
      this.#next = 'soon';
      this.#ground.owes('completes slice');
    }
  }
}
