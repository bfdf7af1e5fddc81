/**
 * Stands between the actor loop and one incarnation of a driver. It tells the checker which steps
 * belong to which write, and injects the bugs and the crashes that are aimed at a write.
 */
import { concatenate } from '../../../../actors/codec/bytes.js';
import type { Driver } from '../../../../actors/define-actor.js';
import type { ActorPorts, Address, Input, Micros, StoragePort } from '../../../../actors/ports.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { ownerOf } from '../../../services/system/messaging/addresses.js';
import { decodeRow, HAS_LATER, type Row } from '../../../services/system/storage/rows.js';
import type { Simulation } from '../../sim/simulation.js';
import type { LinkBug } from './bugs.js';
import type { Fact, LinkChecker } from './checker.js';
import { InjectedError } from './notes.js';

/** A step this slow ends its turn, so that a write has only a part of a packet. */
const SLOW_STEP = { micros: 25_000, ppm: 100_000 };

interface IncarnationParts {
  readonly sim: Simulation;
  readonly name: Address;
  readonly random: Prng;
  readonly checker: LinkChecker;
  readonly bug: LinkBug | undefined;
  /** The probability that a record is the last one of this incarnation. */
  crashPpm(): number;
}

interface Write {
  readonly rows: Row[];
  readonly facts: Fact[];
}

export class WatchedIncarnation {
  readonly #parts: IncarnationParts;
  #open: Write = { rows: [], facts: [] };
  /** An item for each record that is not durable yet. Only the last of a write has that write. */
  readonly #unsynced: (Write | undefined)[] = [];
  /** The driver does nothing more, and crashes when the record with this token is durable. */
  #lastToken: number | undefined;
  #now: Micros = 0;

  constructor(parts: IncarnationParts) {
    this.#parts = parts;
  }

  add(fact: Fact): void {
    this.#open.facts.push(fact);
  }

  onDurableRecord(): void {
    const { checker, name } = this.#parts;
    const write = this.#unsynced.shift();
    if (write !== undefined) checker.onStored(name, write.rows, write.facts);
  }

  /** The driver's clock, which advances during a turn. */
  now(): Micros {
    if (this.#parts.random.bernoulli(SLOW_STEP.ppm)) this.#now += SLOW_STEP.micros;
    return this.#now;
  }

  wrap(ports: ActorPorts, create: (ports: ActorPorts) => Driver): Driver {
    const { bug, name } = this.#parts;
    const driver = create({ ...ports, storage: this.#storage(ports) });
    return {
      start: (records, now) => {
        this.#now = now;
        driver.start(bug?.recover?.(ownerOf(name), [...records]) ?? records, now);
      },
      receive: (inputs, now) => {
        // Unlike a thread, the simulator does not keep the inputs that a turn has left.
        for (let left = inputs.length; left > 0 && this.#lastToken === undefined;) {
          this.#now = now;
          left = driver.receive(inputs.slice(-left), now);
        }
        if (inputs.some((it) => this.#isLast(it))) throw new InjectedError('crashed after a sync');
        return 0;
      },
    };
  }

  #isLast(input: Input): boolean {
    return input.type === 'persisted' && input.upTo >= (this.#lastToken ?? Infinity);
  }

  #storage({ storage, router }: ActorPorts): StoragePort {
    const { name, bug } = this.#parts;
    return {
      forget: (before) => {
        this.#parts.sim.sometimes('links: a compaction');
        storage.forget(before);
      },
      write: (parts, token) => {
        if (this.#lastToken !== undefined) return;
        const record = concatenate([parts].flat());
        const row = decodeRow(ownerOf(name), record);
        const isTorn = ((record[0] as number) & HAS_LATER) !== 0;
        storage.write(record, token);
        bug?.onWrite?.(row, router);
        this.#open.rows.push(row);
        this.#unsynced.push(isTorn ? undefined : this.#open);
        if (!isTorn) this.#open = { rows: [], facts: [] };
        if (this.#crashes(isTorn ? 'inside a write' : 'after a write')) this.#lastToken = token;
      },
    };
  }

  #crashes(when: string): boolean {
    const { sim, name, random } = this.#parts;
    if (!random.bernoulli(this.#parts.crashPpm())) return false;
    if (!sim.allowsFault('write-crash', name, `crashes ${when}`)) return false;
    sim.sometimes(`links: a crash ${when}`);
    return true;
  }
}
