/** The application in the scenario `links`. It sends notes, and repairs members and letters. */
import type { Address } from '../../../../actors/ports.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { APPLICATION, outgoing } from '../../../services/system/messaging/addresses.js';
import { encodeMessage } from '../../../services/system/messaging/messages.js';
import type { World } from '../../sim/scenario.js';
import type { Simulation } from '../../sim/simulation.js';
import { noteOf } from './checker.js';
import type { Drivers } from './drivers.js';
import { isFatal, LASTING_MEMBERS, type Note, type NoteType, TRANSIENT_MEMBERS } from './notes.js';

const MILLI = 1000;
const MEMBERS = [...LASTING_MEMBERS, ...TRANSIENT_MEMBERS];
/** A note causes further notes up to this depth. */
const HOPS = 3;
const REPAIR_MICROS = 500 * MILLI;

/** The types that are not plain, each with the number of notes among which one has that type. */
const RARITIES: readonly (readonly [NoteType, number])[] = [
  ['pass', 8],
  ['throw', 20],
  ['work', 15],
  ['wait', 25],
  ['finish', 15],
  ['endThread', 200],
  ['endProcess', 200],
];

export class Operator {
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #drivers: Drivers;
  readonly #instances: readonly Address[];
  /** Each seed omits some types, so that their effects do not hide those of the others. */
  readonly #rarities: typeof RARITIES;
  #lastId = 0;
  #isHealed = false;

  constructor({ sim, random, isCalm }: World, drivers: Drivers) {
    this.#sim = sim;
    this.#random = sim.stream('operator');
    this.#drivers = drivers;
    this.#instances = [...drivers.names.actors, ...MEMBERS];
    this.#rarities = RARITIES.filter(() => random.bernoulli(2, 3));
    this.#repeat(random.pick([150, 400, 1000]) * MILLI, () => this.#sendNotes());
    this.#repeat(3000 * MILLI, () => this.#toggleCode());
    this.#repeat(2000 * MILLI, () => this.#removeMember());
    this.#repeat(1000 * MILLI, () => this.#repairSome());
    if (isCalm || random.bernoulli(1, 2)) return;
    this.#repeat(8000 * MILLI, () => {
      if (sim.allowsFault('restart', '', 'the whole process restarts')) drivers.restartProcess();
    });
  }

  /** Stops the load, and repairs everything until the run ends. */
  heal(): void {
    this.#isHealed = true;
    this.#drivers.isBroken = false;
    for (const member of MEMBERS) this.#retryMember(member);
    for (const driver of this.#drivers.all) this.#repairLetters(driver, 'retry');
    this.#sim.after(REPAIR_MICROS, () => this.heal());
  }

  #repeat(meanMicros: number, act: () => void): void {
    this.#sim.after(1 + this.#random.exponential(meanMicros), () => {
      if (this.#isHealed) return;
      act();
      this.#repeat(meanMicros, act);
    });
  }

  #sendNotes(): void {
    const to = this.#random.pick(this.#instances);
    const next = this.#notesFrom(to, HOPS);
    const ids = `${next[0]?.id} to ${this.#lastId}`;
    if (!this.#sim.allowsOperation('notes', APPLICATION, `has '${to}' start the notes ${ids}`))
      return;
    const note: Note = { type: 'count', id: 0, to, mayCreate: true, delayMs: 0, next };
    this.#call(to, encodeMessage('awaited', note));
  }

  /** The notes of one step. Most go to the same receiver, so that their order matters. */
  #notesFrom(from: Address, hops: number): Note[] {
    const random = this.#random;
    const others = this.#instances.filter((it) => it !== from);
    const usual = random.pick(others);
    const length = hops === HOPS ? random.uniform(1, 6) : Math.min(hops, random.pick([0, 0, 1, 2]));
    return Array.from({ length }, () => {
      const to = random.bernoulli(3, 4) ? usual : random.pick(others);
      const [rare = 'count'] = this.#rarities.find(([, count]) => random.bernoulli(1, count)) ?? [];
      const type = rare === 'finish' && !TRANSIENT_MEMBERS.includes(to) ? 'count' : rare;
      const delayMs = random.bernoulli(1, 10) ? random.uniform(1, 500) : 0;
      const mayCreate = !TRANSIENT_MEMBERS.includes(to) || random.bernoulli(2, 3);
      const id = ++this.#lastId;
      return { type, id, to, mayCreate, delayMs, next: this.#notesFrom(to, hops - 1) };
    });
  }

  #toggleCode(): void {
    const isBroken = !this.#drivers.isBroken;
    const text = isBroken ? 'breaks the code' : 'repairs the code';
    if (this.#sim.allowsOperation('code', APPLICATION, text)) this.#drivers.isBroken = isBroken;
  }

  #removeMember(): void {
    const member = this.#random.pick(TRANSIENT_MEMBERS);
    if (!this.#sim.allowsOperation('remove', APPLICATION, `removes '${member}'`)) return;
    this.#call(member, encodeMessage('remove', { type: 'remove' }));
  }

  #repairSome(): void {
    const member = this.#random.pick(MEMBERS);
    const driver = this.#random.pick(this.#drivers.all);
    const action = this.#random.pick(['retry', 'retry', 'discard'] as const);
    const text = `retries '${member}', and asks '${driver}' to ${action} its dead letters`;
    if (!this.#sim.allowsOperation('repair', APPLICATION, text)) return;
    this.#retryMember(member);
    this.#repairLetters(driver, action);
  }

  #retryMember(member: Address): void {
    this.#drivers.queriesOf(this.#drivers.driverOf(member))?.retry?.(member, () => {});
  }

  /** After the faults, a letter whose retry fails is discarded. */
  #repairLetters(driver: Address, action: 'retry' | 'discard'): void {
    const queries = this.#drivers.queriesOf(driver);
    queries?.listLetters((letters) => {
      for (const [number, value] of letters) {
        const note = noteOf(value);
        const discard = (): void => {
          this.#drivers.checker.allowDiscard(note);
          queries.repairLetter('discard', number, () => {});
        };
        if (action === 'discard' || isFatal(note)) discard();
        else queries.repairLetter('retry', number, (error) => error && this.#isHealed && discard());
      }
    });
  }

  /** Calls bypass the network, because a duplicate would send the same notes again. */
  #call(to: Address, body: Uint8Array): void {
    const message = outgoing(this.#drivers.names, { from: APPLICATION, to }, body);
    this.#sim.deliverNow(APPLICATION, { ...message, rpc: 'request', correlation: 1 });
  }
}
