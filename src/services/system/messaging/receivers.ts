/** Checks the target of a `sendTo` against the names of the system. */
import type { Address } from '../../../../actors/ports.js';
import { usage } from '../../../runtime/support/errors.js';
import {
  APPLICATION,
  isReplyAddress,
  memberAddress,
  memberOf,
  type SystemNames,
  serverOf,
  withoutServer,
} from './addresses.js';
import type { Peer } from './peers.js';

/** Whether `system.get` returns a peer for this name. Another server checks its own names. */
export function mayBePeer(name: string, { actors, families, server }: SystemNames): boolean {
  if (actors.has(name) || name === APPLICATION || isReplyAddress(name)) return true;
  return families.has(memberOf(name)?.family as string) || (server !== '' && serverOf(name) !== '');
}

/** Returns the address to which the message goes. Throws `USAGE` if no receiver can have it. */
export function receiverOf(target: Peer, names: SystemNames, sender: Address): Address {
  const { actors, families } = names;
  const { $peer: address } = target;
  if (actors.has(address) || address === APPLICATION) return address;
  const refuse = (advice: string): never => {
    const { family } = memberOf(address) ?? {};
    const isFamily = family !== undefined && serverOf(address) === '';
    const unknown = isFamily ? `family '${family}'` : `actor '${address}'`;
    throw usage(`the actor '${sender}' sends to the unknown ${unknown}; ${advice}`);
  };
  const server = serverOf(address);
  if (server !== '' && names.server === '') {
    refuse("only a system that was started with the 'server' option reaches other servers");
  }
  if (isReplyAddress(address)) return address;
  const member = memberOf(address);
  if (server === '' && !families.has(member?.family as string)) {
    const useMember = families.has(address) && `use member('${address}', key)`;
    const known = [
      actors.size > 0 && `the actors are ${[...actors].join(', ')}`,
      families.size > 0 && `the families are ${[...families].join(', ')}`,
    ];
    refuse(useMember || known.filter(Boolean).join(', and '));
  }
  // A member has one spelling, so that a handwritten address cannot create a second one.
  const name =
    member === undefined ? withoutServer(address) : memberAddress(member.family, member.key);
  return server === names.server && !target.$namesServer ? name : name + server;
}
