/**
 * Translates the `ask` requests of simulated runs into Redis commands, so that the visualizer's
 * buttons work the same way on a live store.
 */
import { SLOTS, slotOf } from '../../../actors/shards/slots.js';
import type { ScenarioRequest } from '../sim/scenario.js';

export type Words = readonly (string | number)[];

const KEY = 'x';
/** Enough candidate keys to find one in every shard, with near certainty. */
const KEYS_TRIED_MAX = 100_000;

/** Returns the command for a request, or undefined if the store has no equivalent. */
export function commandFor(request: ScenarioRequest, shards: number): Words | undefined {
  const { type, command, shard } = request;
  switch (type) {
    case 'propose': {
      const [key = KEY, value = ''] = String(command).split('=');
      return ['SET', key, value];
    }
    case 'read':
      return ['GET', KEY];
    case 'append':
      return ['APPEND', keyIn(Number(shard), shards), '.'];
    case 'get':
      return ['GET', keyIn(Number(shard), shards)];
    default: {
      const words = adminWordsFor(request);
      return words && ['CONCLAVE.ADMIN', ...words];
    }
  }
}

/** Returns the words after `conclave admin`, or undefined if the request is of another kind. */
export function adminWordsFor(request: ScenarioRequest): Words | undefined {
  const { type, gids, gid, target } = request;
  switch (type) {
    case 'join':
    case 'leave':
      return [type, ...listOf(gids)];
    case 'move':
      return ['move', listOf(request['shards']).join(','), Number(gid)];
    case 'transfer':
      return ['transfer', groupOf(String(target)), String(target)];
    case 'addReplica':
      return ['add-replica', Number(gid)];
    case 'removeReplica':
      return ['remove-replica', Number(gid), String(target)];
    default:
      return undefined;
  }
}

function listOf(value: unknown): number[] {
  return Array.isArray(value) ? value.map(Number) : [];
}

/** Derives a replica's group id from its name. The controller is group 0. */
function groupOf(node: string): number {
  return Number(/^g(\d+)n/.exec(node)?.[1] ?? (node.startsWith('c') ? 0 : 1));
}

function keyIn(shard: number, shards: number): string {
  for (let number = 0; number < KEYS_TRIED_MAX; number++) {
    const key = `page:${number}`;
    if (Math.floor((slotOf(Buffer.from(key)) * shards) / SLOTS) === shard) return key;
  }
  return KEY;
}
