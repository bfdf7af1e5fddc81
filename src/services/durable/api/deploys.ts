/** Lists the deploys of each machine with their processes, and rolls deploys back. */
import {
  LIST_DEPLOYS,
  type ReplyOf,
  ROLL_BACK,
  ROLL_CALL,
} from '../../../../actors/durable/protocol.js';
import { HEARTBEATS_PER_LEASE, type ShardReader } from '../ports.js';

export type ListedDeploy = ReplyOf<typeof LIST_DEPLOYS>[number];

/** A live host notices a roll call at one heartbeat, and may be late for one more. */
const ROLL_CALL_HEARTBEATS = 2;

/** The time within which the live processes of a deploy answer a roll call. */
export function answerMsOf({ isRolledBack, leaseMicros }: ListedDeploy): number {
  return isRolledBack ? 0 : (ROLL_CALL_HEARTBEATS * leaseMicros) / HEARTBEATS_PER_LEASE / 1000;
}

/** Every host announces itself to every shard, so the first shard knows all of them. */
export async function readDeploys(
  store: ShardReader,
  wait: (ms: number) => Promise<unknown>,
): Promise<readonly ListedDeploy[]> {
  const sinceMicros = await store.ask(0, ROLL_CALL, {});
  const read = () => store.ask(0, LIST_DEPLOYS, { sinceMicros });
  await wait(Math.max(0, ...(await read()).map(answerMsOf)));
  return read();
}

/**
 * The deploys of one machine that a rollback withdraws: all that follow the latest deploy with a
 * process. If no process runs, it withdraws only the current deploy, unless that is the first.
 */
export function withdrawnOf(deploys: readonly ListedDeploy[]): readonly ListedDeploy[] {
  const standing = deploys.filter((it) => !it.isRolledBack);
  const running = standing.findLastIndex(({ hosts }) => hosts.length > 0);
  if (running >= 0) return standing.slice(running + 1);
  return standing.slice(1).slice(-1);
}

export async function rollBack(
  store: ShardReader,
  deploys: readonly ListedDeploy[],
): Promise<void> {
  const shards = Array.from({ length: store.shards }, (_, shard) => shard);
  await Promise.all(shards.map((shard) => store.ask(shard, ROLL_BACK, { deploys })));
}
