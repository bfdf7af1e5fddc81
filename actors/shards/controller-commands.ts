/** The binary encoding of the shard controller's commands, queries and results. */
import type { Change, ChangeError } from '../../machines/shards/changes.js';
import {
  GROUPS_MAX,
  type GroupId,
  SHARDS_MAX,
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
  readConfiguration,
  readGroups,
  readNumbers,
  readTexts,
  writeConfiguration,
  writeGroups,
  writeNumbers,
  writeTexts,
} from './configuration-codec.js';
import { readRates, type ShardRates, writeRates } from './load-reports.js';

const CHANGES: readonly Change['type'][] = ['join', 'leave', 'move', 'readdress', 'set'];
const SETTLED = 16;
const LOAD = 17;
const PLACE = 18;
const TOPOLOGY = 19;

const QUERY = 32;
const PROGRESS = 33;
const SERVERS = 34;
const PLACEMENT = 35;

/** Pass this as the number to query the newest configuration. */
export const NEWEST = -1;

export type ControllerCommand =
  | { readonly type: 'change'; readonly change: Change }
  /** The group has finished all of its shard moves for this configuration. */
  | { readonly type: 'settled'; readonly gid: GroupId; readonly number: number }
  /** The operation rates of the group's shards, measured in this configuration. */
  | {
      readonly type: 'load';
      readonly gid: GroupId;
      readonly number: number;
      readonly rates: ShardRates;
    }
  /** Replaces a layout of version 1. Only the logs of earlier releases have this command. */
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

export function encodeChange(change: Change): Uint8Array {
  const writer = new ByteWriter().u8(CHANGES.indexOf(change.type));
  switch (change.type) {
    case 'join':
      writeGroups(writer, change.groups);
      break;
    case 'leave':
      writer.u8(change.isEmptyAllowed ? 1 : 0);
      writeNumbers(writer, change.gids);
      break;
    case 'move':
      writer.u32(change.gid);
      writeNumbers(writer, change.shards);
      break;
    case 'readdress':
      writer.u32(change.gid);
      writeTexts(writer, change.servers);
      break;
    case 'set':
      writeConfiguration(writer, change.configuration);
      break;
  }
  return writer.finish();
}

export function encodeSettled(gid: GroupId, number: number): Uint8Array {
  return new ByteWriter(16).u8(SETTLED).u32(gid).number(number).finish();
}

export function encodeLoad(gid: GroupId, number: number, rates: ShardRates): Uint8Array {
  return writeRates(new ByteWriter().u8(LOAD).u32(gid).number(number), rates).finish();
}

export function encodePlace({ number, text }: Placement): Uint8Array {
  return new ByteWriter(16 + text.length).u8(PLACE).number(number).text(text).finish();
}

export function encodeTopology(command: TopologyCommand): Uint8Array {
  return new ByteWriter().u8(TOPOLOGY).text(JSON.stringify(command)).finish();
}

export function encodeTopologyResult(result: TopologyResult): Uint8Array {
  return new ByteWriter().u8(OK).text(JSON.stringify(result)).finish();
}

export function decodeTopologyResult(result: Uint8Array): TopologyResult {
  const reader = new ByteReader(result);
  const status = reader.u8();
  if (status === OK) return readObject(reader) as TopologyResult;
  return { ok: false, code: 'USAGE', detail: readRefusal(status, reader).detail };
}

function readObject(reader: ByteReader): object {
  const text = reader.text();
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value === 'object' && value !== null) return value;
  } catch {
    // Reported below, like any other value that is not an object.
  }
  throw new MalformedMessage('text that is not a JSON object');
}

/** Throws `MalformedMessage` if the bytes are not a valid command. */
export function decodeControllerCommand(bytes: Uint8Array): ControllerCommand {
  const reader = new ByteReader(bytes);
  const kind = reader.u8();
  if (kind === SETTLED) {
    return { type: 'settled', gid: reader.u32(), number: reader.count() };
  }
  if (kind === LOAD) {
    const [gid, number] = [reader.u32(), reader.count()];
    return { type: 'load', gid, number, rates: readRates(reader) };
  }
  if (kind === PLACE) {
    return { type: 'place', placement: { number: reader.count(), text: reader.text() } };
  }
  if (kind === TOPOLOGY) {
    return { type: 'topology', command: readObject(reader) as TopologyCommand };
  }
  const type = CHANGES[kind];
  if (type === undefined) throw new MalformedMessage(`a command of kind ${kind}`);
  return { type: 'change', change: readChange(type, reader) };
}

function readChange(type: Change['type'], reader: ByteReader): Change {
  switch (type) {
    case 'join':
      return { type, groups: readGroups(reader) };
    case 'leave': {
      const isEmptyAllowed = reader.u8() === 1;
      return { type, gids: readNumbers(reader, GROUPS_MAX), isEmptyAllowed };
    }
    case 'move': {
      const gid = reader.u32();
      return { type, shards: readNumbers(reader, SHARDS_MAX), gid };
    }
    case 'readdress':
      return { type, gid: reader.u32(), servers: readTexts(reader) };
    case 'set':
      return { type, configuration: readConfiguration(reader) };
  }
}

export function encodeQuery(number: number, follower?: Follower): Uint8Array {
  const writer = new ByteWriter(64).u8(QUERY).number(number);
  if (follower !== undefined) writer.u32(follower.gid).text(follower.generation);
  return writer.finish();
}

export function encodeProgressQuery(): Uint8Array {
  return Uint8Array.of(PROGRESS);
}

export function encodeServersQuery(gid: GroupId): Uint8Array {
  return new ByteWriter(8).u8(SERVERS).u32(gid).finish();
}

/** Asks for the placement, if it is newer than `number`. */
export function encodePlacementQuery(number: number): Uint8Array {
  return new ByteWriter(16).u8(PLACEMENT).number(number).finish();
}

export function decodeControllerQuery(bytes: Uint8Array): ControllerQuery {
  const reader = new ByteReader(bytes);
  const kind = reader.u8();
  if (kind === QUERY) {
    const query = { type: 'configuration', number: reader.number() } as const;
    if (reader.isAtEnd) return query;
    return { ...query, follower: { gid: reader.u32(), generation: reader.text() } };
  }
  if (kind === PROGRESS) return { type: 'progress' };
  if (kind === PLACEMENT) return { type: 'placement', number: reader.count() };
  if (kind === SERVERS) return { type: 'servers', gid: reader.u32() };
  throw new MalformedMessage(`a query of kind ${kind}`);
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
}

export interface ControllerProgress {
  readonly newest: number;
  readonly complete: number;
  /** The oldest configuration that is still kept. */
  readonly oldest: number;
  /** The latest configuration that each group has settled. */
  readonly settled: readonly (readonly [gid: GroupId, number: number])[];
}

export function encodeChanged(number: number, isNew: boolean): Uint8Array {
  return new ByteWriter(10)
    .u8(OK)
    .number(number)
    .u8(isNew ? 1 : 0)
    .finish();
}

export function encodeControllerError(error: ControllerError, detail: string): Uint8Array {
  return new ByteWriter(64)
    .u8(1 + ERRORS.indexOf(error))
    .text(detail)
    .finish();
}

function readRefusal(status: number, reader: ByteReader): ControllerRefusal {
  const error = ERRORS[status - 1];
  if (error === undefined) throw new MalformedMessage(`a result of status ${status}`);
  return { ok: false, error, detail: reader.text() };
}

export function decodeChanged(result: Uint8Array): ChangeResult {
  const reader = new ByteReader(result);
  const status = reader.u8();
  if (status !== OK) return readRefusal(status, reader);
  return { ok: true, number: reader.count(), isNew: reader.u8() === 1 };
}

export function encodeFound({ configuration, newest, complete }: Omit<Found, 'ok'>): Uint8Array {
  const writer = new ByteWriter().u8(OK).number(newest).number(complete);
  writeConfiguration(writer, configuration);
  return writer.finish();
}

export function decodeFound(result: Uint8Array): Found | ControllerRefusal {
  const reader = new ByteReader(result);
  const status = reader.u8();
  if (status !== OK) return readRefusal(status, reader);
  const [newest, complete] = [reader.count(), reader.count()];
  return { ok: true, configuration: readConfiguration(reader), newest, complete };
}

export function encodeServers(servers: readonly string[]): Uint8Array {
  const writer = new ByteWriter().u8(OK);
  writeTexts(writer, servers);
  return writer.finish();
}

export function encodePlacement({ number, text }: Placement): Uint8Array {
  return new ByteWriter(16 + text.length).u8(OK).number(number).text(text).finish();
}

/** `text` is empty if there is no newer placement. */
export function decodePlacement(result: Uint8Array): Placement {
  const reader = new ByteReader(result);
  if (reader.u8() !== OK) throw new MalformedMessage('no placement');
  return { number: reader.count(), text: reader.text() };
}

/** Returns an empty list if the controller does not know the group. */
export function decodeServers(result: Uint8Array): readonly string[] {
  const reader = new ByteReader(result);
  if (reader.u8() !== OK) throw new MalformedMessage('no addresses');
  return readTexts(reader);
}

export function encodeProgress({
  newest,
  complete,
  oldest,
  settled,
}: ControllerProgress): Uint8Array {
  const writer = new ByteWriter().u8(OK).number(newest).number(complete).number(oldest);
  writer.u32(settled.length);
  for (const [gid, number] of settled) writer.u32(gid).number(number);
  return writer.finish();
}

export function decodeProgress(result: Uint8Array): ControllerProgress {
  const reader = new ByteReader(result);
  if (reader.u8() !== OK) throw new MalformedMessage('no progress');
  const [newest, complete, oldest] = [reader.count(), reader.count(), reader.count()];
  const settled: (readonly [GroupId, number])[] = [];
  for (let left = reader.u32(); left > 0; left--) settled.push([reader.u32(), reader.count()]);
  return { newest, complete, oldest, settled };
}
