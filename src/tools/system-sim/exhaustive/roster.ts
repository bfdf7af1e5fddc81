/**
 * Numbers the actors of a search or a replay. The named actors come first, then the families, and
 * then the members, in the order in which the caller first asks for them.
 */
import type { Address } from '../../../../actors/ports.js';
import type { SystemDefinition, SystemFamily } from '../../../services/system/define.js';
import { memberOf } from '../../../services/system/messaging/addresses.js';
import { specsOf } from '../families.js';

export class Roster {
  /** The name of each named actor and family, and the address of each member. */
  readonly names: Address[];
  readonly specs: SystemFamily[];
  /** The numbers of the first family and of the first member. */
  readonly firstFamily: number;
  readonly firstMember: number;
  readonly #owners: number[];
  readonly #numbers: Map<Address, number>;

  constructor(system: SystemDefinition) {
    const specs = specsOf(system);
    this.names = [...specs.keys()];
    this.specs = [...specs.values()];
    this.firstFamily = Object.keys(system.actors).length;
    this.firstMember = specs.size;
    this.#owners = this.names.map((_, actor) => actor);
    this.#numbers = new Map(this.names.map((name, actor) => [name, actor]));
  }

  /** Adds a member that has no number yet. Returns -1 for an address outside of the system. */
  numberOf(address: Address): number {
    const known = this.#numbers.get(address);
    if (known !== undefined) return known;
    const family = this.#numbers.get(memberOf(address)?.family ?? '') ?? -1;
    if (!this.isFamily(family)) return -1;
    this.#numbers.set(address, this.names.length);
    this.#owners.push(family);
    this.specs.push(this.specs[family] as SystemFamily);
    return this.names.push(address) - 1;
  }

  /** Returns the family of a member. Any other actor is its own owner. Faults strike the owner. */
  ownerOf(actor: number): number {
    return this.#owners[actor] as number;
  }

  isFamily(actor: number): boolean {
    return actor >= this.firstFamily && actor < this.firstMember;
  }

  isMember(actor: number): boolean {
    return actor >= this.firstMember;
  }

  /** Whether the family of this member has `membersMax` members among the actors. */
  isFull(member: number, actors: readonly { local: { isAbsent: boolean } }[]): boolean {
    const { membersMax = Infinity } = this.specs[member] as SystemFamily;
    if (membersMax > actors.length) return false;
    const family = this.ownerOf(member);
    const present = actors.filter((it, at) => this.ownerOf(at) === family && !it.local.isAbsent);
    return present.length >= membersMax;
  }
}
