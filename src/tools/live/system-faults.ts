/** Applies the visualizer's faults to a running system. Only that system's actors are affected. */

import type { Address } from '../../../actors/ports.js';
import { type LinkSettings, PLAIN_LINK } from '../../runtime/router/link-settings.js';
import type { Network } from '../../runtime/router/network.js';
import type { ActorSystem } from '../../runtime/system/actor-system.js';
import type { TraceBody } from '../../runtime/trace/record.js';
import { ownerOf } from '../../services/system/messaging/addresses.js';
import { EVERYBODY, type SimAction } from '../sim/actions.js';

/** The actors that may be killed, and the operations that kill and restart them. */
export interface Lives {
  readonly nodes: readonly Address[];
  kill(node: Address): Promise<void>;
  restart(node: Address): Promise<void>;
}

/** Applies an action. Rejects if the actor does not exist or the action is not possible. */
export async function applyAction(
  system: ActorSystem,
  lives: Lives,
  action: SimAction,
): Promise<void> {
  const { network } = system;
  if ('actor' in action && !lives.nodes.includes(action.actor)) {
    const partitions = lives.nodes.filter((it) => ownerOf(it) === action.actor);
    if (partitions.length === 0) throw new RangeError(`there is no actor '${action.actor}'`);
    await Promise.all(partitions.map((actor) => applyAction(system, lives, { ...action, actor })));
    return;
  }
  switch (action.type) {
    case 'kill':
      return lives.kill(action.actor);
    case 'restart':
      return lives.restart(action.actor);
    case 'pause':
      return system.pause(action.actor);
    case 'resume':
      return system.resume(action.actor);
    case 'cut':
      return forLinks(network, action, (from, to) => network.cut(from, to));
    case 'mend':
      // The visualizer merges the events of a family's partitions only if they are consecutive.
      forLinks(network, action, (from, to) => network.mend(from, to));
      return forLinks(network, action, (from, to) => network.setLink(from, to, PLAIN_LINK));
    case 'slow':
      return set(network, action, { delay: { kind: 'constant', micros: action.micros } });
    case 'lose':
      return set(network, action, { dropPpm: action.ppm });
    case 'partition':
      return network.partition(
        action.groups.map((it) => it.flatMap((name) => known(network, name))),
      );
    case 'heal':
      network.heal();
      return network.setAll(PLAIN_LINK);
    case 'jump':
    case 'dropMessage':
    case 'delayMessage':
    case 'ask':
      throw new RangeError(`'${action.type}' works only in simulated runs`);
  }
}

interface Link {
  readonly from: Address;
  readonly to: Address;
}

function set(network: Network, link: Link, settings: Partial<LinkSettings>): void {
  if (link.from === EVERYBODY && link.to === EVERYBODY) {
    network.setAll({ ...PLAIN_LINK, ...settings });
  } else forLinks(network, link, (from, to) => network.setLink(from, to, settings));
}

function forLinks(
  network: Network,
  link: Link,
  change: (from: Address, to: Address) => void,
): void {
  const { names } = network;
  const froms = link.from === EVERYBODY ? names : known(network, link.from);
  const tos = link.to === EVERYBODY ? names : known(network, link.to);
  for (const from of froms) {
    for (const to of tos) if (ownerOf(from) !== ownerOf(to)) change(from, to);
  }
}

/** Returns the name itself, or the partitions of the family that has it. */
function known(network: Network, name: Address): Address[] {
  const names = network.names.filter((it) => it === name || ownerOf(it) === name);
  if (names.length === 0) throw new RangeError(`there is no actor or client '${name}'`);
  return names;
}

/** Returns fault events that reproduce the current state of the links. */
export function faultsOf(network: Network): readonly TraceBody[] {
  const faults: TraceBody[] = [];
  for (const from of network.names) {
    for (const to of network.names) {
      if (from === to) continue;
      if (!network.isUp(from, to)) {
        faults.push({ type: 'fault', fault: 'cut', detail: { from, to } });
      }
      const { dropPpm, delay } = network.link(from, to);
      if (dropPpm === 0 && delay.kind === 'none') continue;
      const detail = { from, to, settings: { dropPpm, delay } };
      faults.push({ type: 'fault', fault: 'link', detail });
    }
  }
  return faults;
}
