/** Lists the drivers of a module. */
import type { Address } from '../../../../actors/ports.js';
import type { SystemActor, SystemDefinition } from '../define.js';
import { partitionsOf } from '../messaging/addresses.js';

/** Maps each named actor and each partition to the definition of its actor or family. */
export function driverSpecsOf(definition: SystemDefinition): Map<Address, SystemActor> {
  const drivers = new Map<Address, SystemActor>(Object.entries(definition.actors));
  for (const [name, spec] of Object.entries(definition.families ?? {})) {
    for (const partition of partitionsOf(name)) drivers.set(partition, spec);
  }
  return drivers;
}
