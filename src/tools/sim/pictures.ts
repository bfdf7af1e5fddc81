/** The data of the example job and the example store, which the visualizer draws as pictures. */
import type { TaskValue } from '../../../machines/mapreduce/task.js';
import type { GroupId, Shard } from '../../../machines/shards/configuration.js';
import type { ScenarioRun } from './scenario.js';

/** The run of an example has a picture. Other runs, and the public `ScenarioRun`, have none. */
export interface PicturedRun extends ScenarioRun {
  picture?(): Picture;
}

export type Picture = JobPicture | StorePicture;

export type KeyValues = readonly (readonly [key: string, value: string])[];

export interface JobPicture {
  readonly type: 'job';
  readonly maps: readonly TaskPicture[];
  readonly reduces: readonly TaskPicture[];
  /** The output files of a sequential run. */
  readonly expected: readonly KeyValues[];
}

export interface TaskPicture {
  /** For example `map 0`. */
  readonly name: string;
  readonly value: TaskValue;
  /** A map's sentence. Empty for a reduce. */
  readonly sentence: string;
  /** The pairs that the latest attempt of a reduce reads. Empty for a map. */
  readonly received: KeyValues;
  /** The maps whose file that attempt cannot read. */
  readonly missing: readonly number[];
  readonly attempts: readonly AttemptPicture[];
}

export interface AttemptPicture {
  readonly id: string;
  readonly worker: string;
  /** The coordinator's view. It uses the output of an attempt that has `won`, and no other. */
  readonly status: 'live' | 'won' | 'lost';
  /** The attempt's files on shared storage. A map writes one file for each reduce. */
  readonly files: readonly KeyValues[];
}

export interface StorePicture {
  readonly type: 'store';
  readonly copies: readonly ShardCopyPicture[];
  /** The number of the newest configuration that the user's client knows. */
  readonly clientConfiguration: number;
  /** The owner of the request's shard, if the client knows it only from a redirect. */
  readonly learnedOwner: GroupId | undefined;
  /** The user's latest request. */
  readonly request: RequestPicture | undefined;
}

/** The keys of a shard that one group holds, or has received so far. */
export interface ShardCopyPicture {
  readonly gid: GroupId;
  readonly shard: Shard;
  readonly pairs: KeyValues;
}

export interface RequestPicture {
  readonly text: string;
  readonly shard: Shard;
  /** The groups that the client has tried, in order. Group 0 is the controller. */
  readonly hops: readonly Hop[];
  /** Undefined while the client waits. */
  readonly result: string | undefined;
}

export interface Hop {
  readonly gid: GroupId;
  /** `notReady`: the group lacks part of the shard. `noReply`: no leader replied. */
  readonly outcome: 'sent' | 'served' | 'redirected' | 'notReady' | 'noReply';
}
