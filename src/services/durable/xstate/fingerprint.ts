/** Hashes the parts of a definition that decide how a stored instance is upgraded. */
import { createHash } from 'node:crypto';
import { catalogOf, machinesIn, nodesOf } from '../../../runtime/xstate/internals.js';
import type { Definition } from '../definition.js';
import { declarationsOf } from './declarations.js';
import { delaysOf } from './delays.js';

export interface Fingerprint {
  /** A change may move instances to other states. */
  readonly states: string;
  /** A change may start or stop timers and actors. */
  readonly work: string;
  /** Covers the hashes of the delays. Stored from cluster version 6. */
  readonly delays?: string;
}

/** It omits source code, which may differ between two builds of the same machine. */
export function fingerprintOf({ machine, migrate, actors, machines }: Definition): Fingerprint {
  const states: unknown[] = [migrate !== undefined];
  const work: unknown[] = [];
  const delays: number[] = [];
  // Processes may differ in their other machines without disagreeing about this one.
  const spawnable = [...actors].filter(([name]) => !machines.includes(name)).map(([, it]) => it);
  for (const it of machinesIn([machine, ...spawnable])) {
    states.push(it.version);
    work.push([...catalogOf(it).keys()]);
    for (const node of nodesOf(it).values()) {
      const always = node.always?.map(({ guard, target }) => !guard && target?.map(({ id }) => id));
      states.push([node.id, node.path, node.type, always]);
      delays.push(...delaysOf([node]).flatMap(({ digest, detail }) => [digest, detail]));
      work.push([declarationsOf([node]).delays, node.invoke.map(({ id, src }) => [id, src])]);
    }
  }
  return { states: hashOf(states), work: hashOf(work), delays: hashOf(delays) };
}

/** Changes when a deploy edits `migrate`, or changes the machine's version. */
export function migrationOf({ machine, migrate }: Definition): string {
  return hashOf([machine.version, String(migrate)]);
}

function hashOf(parts: unknown): string {
  return createHash('sha256').update(JSON.stringify(parts)).digest('base64url');
}
