/** The binary encoding of the shard controller's commands, queries and results. */
import type { Change, ChangeError } from '../../machines/shards/changes.js';
import {
  GROUPS_MAX,
  type GroupId,
  type GroupSpec,
  SHARDS_MAX,
  type Shard,
  type ShardConfiguration,
} from '../../machines/shards/configuration.js';
import type {
  OperatorCommand,
  RefusalCode,
  ServerCommand,
} from '../../machines/topology/commands.js';
import type { StoreLayout } from '../../machines/topology/layout.js';
import type { RepairCommand } from '../../machines/topology/repair.js';
import { ByteReader, ByteWriter } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import {
  count,
  decode,
  encode,
  extended,
  flag,
  float,
  list,
  pair,
  type Schema,
  struct,
  text,
  u32,
  union,
} from '../codec/schema.js';
import { ADDRESSES, CONFIGURATION, GROUPS } from './configuration-codec.js';
import { RATES, type ShardRates } from './load-reports.js';

/** Pass this as the number to query the newest configuration. */
export const NEWEST = -1;

export type ControllerCommand =
  | { readonly type: 'change'; readonly change: Change }
  /** The group has finished all of its shard moves for this configuration. */
  | { readonly type: 'settled'; readonly gid: GroupId; readonly number: number }
  /** The operation rates of the group's shards. Only logs up to cluster version 6 have it. */
  | {
      readonly type: 'load';
      readonly gid: GroupId;
      readonly number: number;
      readonly rates: ShardRates;
    }
  /** Replaces a layout of version 1. Only logs of cluster version 1 have this command. */
  | { readonly type: 'place'; readonly placement: Placement }
  | { readonly type: 'topology'; readonly command: TopologyCommand };

export type TopologyCommand =
  | OperatorCommand
  | ServerCommand
  | RepairCommand
  /** Hands a layout of version 1 to the controller. Only the first such command has an effect. */
  | { readonly type: 'adopt'; readonly layout: StoreLayout };

export type TopologyResult =
  /** `isNew` is false if there was nothing to change. */
  | { readonly ok: true; readonly isNew: boolean; readonly layout: StoreLayout }
  | { readonly ok: false; readonly code: RefusalCode; readonly detail: string };

/** The store's layout, as it is stored and sent. */
export interface Placement {
  /** The layout's number; 0 until the controller has a layout. */
  readonly number: number;
  /** The layout as JSON. */
  readonly text: string;
}

/** Identifies a group that queries a configuration in order to adopt it. */
export interface Follower {
  readonly gid: GroupId;
  /** The name of the first replica of the group's generation. */
  readonly generation: string;
}

export type ControllerQuery =
  | { readonly type: 'configuration'; readonly number: number; readonly follower?: Follower }
  | { readonly type: 'progress' }
  /** Returns the placement if it is newer than `number`. */
  | { readonly type: 'placement'; readonly number: number }
  /** Returns a group's replica addresses, or its last known ones if it has left. */
  | { readonly type: 'servers'; readonly gid: GroupId };

/** An object as JSON text. The reader does not check its fields. */
function json<T extends object>(): Schema<T> {
  return {
    write: (writer, value) => writer.text(JSON.stringify(value)),
    read: (reader) => {
      const source = reader.text();
      try {
        const value: unknown = JSON.parse(source);
        if (typeof value === 'object' && value !== null) return value as T;
      } catch {
        // Reported below, like any other value that is not an object.
      }
      throw new MalformedMessage('text that is not a JSON object');
    },
  };
}

export const PLACEMENT = struct({ number: count, text });
export const SETTLED = list(pair(u32, count));
const FOLLOWER = struct({ gid: u32, generation: text });

const CHANGE: Schema<Change> = union('a command', {
  join: [0, struct({ groups: GROUPS })],
  leave: [1, struct({ isEmptyAllowed: flag, gids: list(u32, GROUPS_MAX) })],
  move: [2, struct({ gid: u32, shards: list(u32, SHARDS_MAX) })],
  readdress: [3, struct({ gid: u32, servers: ADDRESSES })],
  set: [4, struct({ configuration: CONFIGURATION })],
});

/** The codes below this one belong to `CHANGE`. */
const FIRST_COMMAND = 16;

export const COMMAND = union('a command', {
  settled: [FIRST_COMMAND, struct({ gid: u32, number: count })],
  load: [17, struct({ gid: u32, number: count, rates: RATES })],
  place: [18, struct({ placement: PLACEMENT })],
  topology: [19, struct({ command: json<TopologyCommand>() })],
});

const QUERY: Schema<ControllerQuery> = union('a query', {
  configuration: [32, extended(struct({ number: float }), 'follower', FOLLOWER)],
  progress: [33, struct({})],
  servers: [34, struct({ gid: u32 })],
  placement: [35, struct({ number: count })],
});

export function encodeChange(change: Change): Uint8Array {
  return encode(CHANGE, change);
}

export function encodeSettled(gid: GroupId, number: number): Uint8Array {
  return encode(COMMAND, { type: 'settled', gid, number });
}

export function encodeTopology(command: TopologyCommand): Uint8Array {
  return encode(COMMAND, { type: 'topology', command });
}

/** Throws `MalformedMessage` if the bytes are not a valid command. */
export function decodeControllerCommand(bytes: Uint8Array): ControllerCommand {
  if ((bytes[0] ?? 0) >= FIRST_COMMAND) return decode(COMMAND, bytes);
  return { type: 'change', change: decode(CHANGE, bytes) };
}

export function encodeQuery(number: number, follower?: Follower): Uint8Array {
  return encode(QUERY, { type: 'configuration', number, ...(follower && { follower }) });
}

export function encodeProgressQuery(): Uint8Array {
  return encode(QUERY, { type: 'progress' });
}

export function encodeServersQuery(gid: GroupId): Uint8Array {
  return encode(QUERY, { type: 'servers', gid });
}

/** Asks for the placement, if it is newer than `number`. */
export function encodePlacementQuery(number: number): Uint8Array {
  return encode(QUERY, { type: 'placement', number });
}

export function decodeControllerQuery(bytes: Uint8Array): ControllerQuery {
  return decode(QUERY, bytes);
}

export type ControllerError =
  | ChangeError
  /** No configuration has that number yet. */
  | 'unknownNumber'
  /** The configuration is so old that it was dropped; see `ControllerMachine`. */
  | 'forgotten'
  /** Too many configurations are incomplete, or the store is being repaired. */
  | 'busy';

const ERRORS: readonly ControllerError[] = [
  'groupExists',
  'unknownGroup',
  'lastGroup',
  'unknownShard',
  'superseded',
  'invalid',
  'unknownNumber',
  'forgotten',
  'busy',
];

const OK = 0;

export type ChangeResult =
  /** The configuration that reflects the change. `isNew` is true if this change created it. */
  { readonly ok: true; readonly number: number; readonly isNew: boolean } | ControllerRefusal;

export interface ControllerRefusal {
  readonly ok: false;
  readonly error: ControllerError;
  readonly detail: string;
}

export interface Found {
  readonly ok: true;
  readonly configuration: ShardConfiguration;
  readonly newest: number;
  /** All shard moves up to this configuration have finished. */
  readonly complete: number;
  /** Only in the reply to `NEWEST`, while shards are moving. */
  readonly sources?: MoveSources;
}

/** The groups that may still serve shards which the newest configuration gives to others. */
export interface MoveSources {
  /** Each such shard with each of its earlier owners. */
  readonly owners: readonly (readonly [shard: Shard, gid: GroupId])[];
  /** The earlier owners that the newest configuration does not list. */
  readonly groups: readonly GroupSpec[];
}

export interface ControllerProgress {
  readonly newest: number;
  readonly complete: number;
  /** The oldest configuration that is still kept. */
  readonly oldest: number;
  /** The latest configuration that each group has settled. */
  readonly settled: readonly (readonly [gid: GroupId, number: number])[];
}

const CHANGED = struct({ number: count, isNew: flag });
const FOUND = extended(
  struct({ newest: count, complete: count, configuration: CONFIGURATION }),
  'sources',
  struct({ owners: list(pair(u32, u32)), groups: GROUPS }),
);
const PROGRESS = struct({ newest: count, complete: count, oldest: count, settled: SETTLED });
const TOPOLOGY_RESULT = json<TopologyResult>();

/** A result is a status byte, followed by the value or by the text of the error. */
function encodeOk<T>(schema: Schema<T>, value: T): Uint8Array {
  const writer = new ByteWriter().u8(OK);
  schema.write(writer, value);
  return writer.finish();
}

export function encodeControllerError(error: ControllerError, detail: string): Uint8Array {
  return new ByteWriter(64)
    .u8(1 + ERRORS.indexOf(error))
    .text(detail)
    .finish();
}

/** Returns undefined if the result is a success. */
function refusalIn(result: Uint8Array): ControllerRefusal | undefined {
  const reader = new ByteReader(result);
  const status = reader.u8();
  if (status === OK) return undefined;
  const error = ERRORS[status - 1];
  if (error === undefined) throw new MalformedMessage(`a result of status ${status}`);
  return { ok: false, error, detail: reader.text() };
}

/** Throws `MalformedMessage` if the result is not a success. */
function decodeOk<T>(schema: Schema<T>, result: Uint8Array, what = 'result'): T {
  const reader = new ByteReader(result);
  if (reader.u8() !== OK) throw new MalformedMessage(`no ${what}`);
  return schema.read(reader);
}

export function encodeChanged(number: number, isNew: boolean): Uint8Array {
  return encodeOk(CHANGED, { number, isNew });
}

export function decodeChanged(result: Uint8Array): ChangeResult {
  return refusalIn(result) ?? { ok: true, ...decodeOk(CHANGED, result) };
}

export function encodeFound(found: Omit<Found, 'ok'>): Uint8Array {
  return encodeOk(FOUND, found);
}

export function decodeFound(result: Uint8Array): Found | ControllerRefusal {
  return refusalIn(result) ?? { ok: true, ...decodeOk(FOUND, result) };
}

export function encodeTopologyResult(result: TopologyResult): Uint8Array {
  return encodeOk(TOPOLOGY_RESULT, result);
}

export function decodeTopologyResult(result: Uint8Array): TopologyResult {
  const refusal = refusalIn(result);
  if (refusal === undefined) return decodeOk(TOPOLOGY_RESULT, result);
  return { ok: false, code: 'USAGE', detail: refusal.detail };
}

export function encodeServers(servers: readonly string[]): Uint8Array {
  return encodeOk(ADDRESSES, servers);
}

/** Returns an empty list if the controller does not know the group. */
export function decodeServers(result: Uint8Array): readonly string[] {
  return decodeOk(ADDRESSES, result, 'addresses');
}

export function encodePlacement(placement: Placement): Uint8Array {
  return encodeOk(PLACEMENT, placement);
}

/** `text` is empty if there is no newer placement. */
export function decodePlacement(result: Uint8Array): Placement {
  return decodeOk(PLACEMENT, result, 'placement');
}

export function encodeProgress(progress: ControllerProgress): Uint8Array {
  return encodeOk(PROGRESS, progress);
}

export function decodeProgress(result: Uint8Array): ControllerProgress {
  return decodeOk(PROGRESS, result, 'progress');
}
