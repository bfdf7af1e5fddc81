/** What a system's `faults` allow for each actor and link. `Roster` numbers the actors. */
import type { Micros } from '../../../../actors/ports.js';
import type { SystemDefinition } from '../../../services/system/define.js';
import { reliableNamesOf } from '../../../services/system/messaging/link-kind.js';
import { GOOD_DISK } from '../../sim/disk.js';
import { allowsFault } from '../faults.js';
import { STUB_MICROS_MAX } from '../stubs.js';
import type { Roster } from './roster.js';

/** Without a fault, a message takes at most this long, as with the seeds. */
export const MESSAGE_MICROS_MAX: Micros = 3000;

export interface ActorRules {
  readonly mayRestart: boolean;
  readonly mayStayDown: boolean;
  /** Its timers and stubs are never late. */
  readonly isTimely: boolean;
  /** A stub that takes longer to run, or to return its result, is late. */
  readonly stubMicrosMax: Micros;
}

export interface LinkRules {
  /** Its messages outlast crashes. Such a link neither loses, duplicates nor reorders. */
  readonly isReliable: boolean;
  readonly loses: boolean;
  readonly duplicates: boolean;
  readonly reorders: boolean;
  /** Its messages are never late, apart from reliable ones while one of their ends is down. */
  readonly isTimely: boolean;
  /** A message that arrives later after its step is late. */
  readonly microsMax: Micros;
}

export class FaultRules {
  readonly #actors: readonly ActorRules[];
  readonly #links: readonly (readonly LinkRules[])[];
  readonly #roster: Roster;

  constructor(system: SystemDefinition, roster: Roster) {
    this.#roster = roster;
    const names = roster.names.slice(0, roster.firstMember);
    // The effects of a persistent actor's step first wait for its sync.
    const syncOf = (name: string) => {
      return roster.specs[roster.numberOf(name)]?.persist ? GOOD_DISK.syncMicrosMin : 0;
    };
    this.#actors = names.map((name) => ({
      mayRestart: allowsFault(system, 'crash', [name]),
      mayStayDown: allowsFault(system, 'permanentCrash', [name]),
      isTimely: !allowsFault(system, 'delay', [name]),
      stubMicrosMax: syncOf(name) + STUB_MICROS_MAX,
    }));
    const reliable = reliableNamesOf(system);
    const rulesOf = (from: string, to: string): LinkRules => {
      const ends = [from, to];
      const isReliable = reliable.has(from) && reliable.has(to);
      // The messages of a named actor to itself bypass the network, but not those within a family.
      const hasFaults = !isReliable && (from !== to || roster.isFamily(roster.numberOf(to)));
      const reorders = hasFaults && allowsFault(system, 'reorder', ends);
      return {
        isReliable,
        loses: hasFaults && allowsFault(system, 'loss', ends),
        duplicates: hasFaults && allowsFault(system, 'duplicate', ends),
        reorders,
        isTimely: !reorders && !allowsFault(system, 'delay', ends),
        microsMax: syncOf(from) + MESSAGE_MICROS_MAX,
      };
    };
    this.#links = names.map((from) => names.map((to) => rulesOf(from, to)));
  }

  actor(actor: number): ActorRules {
    return this.#actors[this.#roster.ownerOf(actor)] as ActorRules;
  }

  link(from: number, to: number): LinkRules {
    return this.#links[this.#roster.ownerOf(from)]?.[this.#roster.ownerOf(to)] as LinkRules;
  }

  /**
   * Whether the downtime of an actor or a family could make it miss a message from another actor
   * that the network could not have lost. A reliable message waits instead.
   */
  mayMissMessages(to: number): boolean {
    const self = this.#roster.isFamily(to) ? -1 : to;
    return this.#actors.some((_, from) => {
      const { loses, isReliable } = this.link(from, to);
      return from !== self && !loses && !isReliable;
    });
  }
}
