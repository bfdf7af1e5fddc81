/** A clerk of the shard controller. It changes the configuration and queries one by number. */
import {
  type ChangeResult,
  decodeChanged,
  decodeFound,
  encodeChange,
  encodeQuery,
  type Found,
  NEWEST,
} from '../../../../actors/shards/controller-commands.js';
import type { Change } from '../../../../machines/shards/changes.js';
import type { ShardConfiguration } from '../../../../machines/shards/configuration.js';
import { LabClient } from '../kv/lab-client.js';
import type { Script } from '../script.js';

export class ControllerClerk extends LabClient {
  /** Several groups in one call, by their numbers. */
  *join(groups: Readonly<Record<number, readonly string[]>>): Script<ChangeResult> {
    const joining = Object.entries(groups).map(([gid, servers]) => {
      return { gid: Number(gid), servers, weight: 1 };
    });
    return yield* this.change({ type: 'join', groups: joining });
  }

  /** The labs let the last one go too. */
  *leave(...gids: readonly number[]): Script<ChangeResult> {
    return yield* this.change({ type: 'leave', gids, isEmptyAllowed: true });
  }

  *move(shard: number, gid: number): Script<ChangeResult> {
    return yield* this.change({ type: 'move', shards: [shard], gid });
  }

  *query(number: number = NEWEST): Script<ShardConfiguration> {
    return (yield* this.find(number)).configuration;
  }

  *find(number: number): Script<Found> {
    const found = decodeFound((yield* this.ask('read', encodeQuery(number))).result);
    if (!found.ok) throw new Error(`configuration ${number}: ${found.error}`);
    return found;
  }

  *change(change: Change): Script<ChangeResult> {
    return decodeChanged((yield* this.ask('once', encodeChange(change))).result);
  }
}
