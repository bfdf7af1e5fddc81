/** The binary encoding of shard configurations, used in commands, snapshots and replies. */
import type { GroupSpec, ShardConfiguration } from '../../machines/shards/configuration.js';
import { GROUPS_MAX, SHARDS_MAX } from '../../machines/shards/configuration.js';
import type { ByteReader, ByteWriter } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';

export function writeConfiguration(writer: ByteWriter, configuration: ShardConfiguration): void {
  const { number, owners, groups } = configuration;
  writer.number(number).u32(owners.length);
  for (const owner of owners) writer.u32(owner);
  writeGroups(writer, groups);
}

export function readConfiguration(reader: ByteReader): ShardConfiguration {
  const number = reader.count();
  const owners = readNumbers(reader, SHARDS_MAX);
  return { number, owners, groups: readGroups(reader) };
}

export function writeGroups(writer: ByteWriter, groups: readonly GroupSpec[]): void {
  writer.u32(groups.length);
  for (const { gid, weight, servers } of groups) {
    writer.u32(gid).u32(weight);
    writeTexts(writer, servers);
  }
}

export function readGroups(reader: ByteReader): readonly GroupSpec[] {
  const groups: GroupSpec[] = [];
  for (let left = counted(reader, GROUPS_MAX); left > 0; left--) {
    const [gid, weight] = [reader.u32(), reader.u32()];
    groups.push({ gid, servers: readTexts(reader), weight });
  }
  return groups;
}

export function writeTexts(writer: ByteWriter, texts: readonly string[]): void {
  writer.u32(texts.length);
  for (const text of texts) writer.text(text);
}

export function readTexts(reader: ByteReader): readonly string[] {
  const texts: string[] = [];
  for (let left = counted(reader, GROUPS_MAX); left > 0; left--) texts.push(reader.text());
  return texts;
}

export function writeNumbers(writer: ByteWriter, numbers: readonly number[]): void {
  writer.u32(numbers.length);
  for (const it of numbers) writer.u32(it);
}

export function readNumbers(reader: ByteReader, most: number): readonly number[] {
  const numbers: number[] = [];
  for (let left = counted(reader, most); left > 0; left--) numbers.push(reader.u32());
  return numbers;
}

/** Reads a list length and bounds it, so that a bad message cannot exhaust memory. */
function counted(reader: ByteReader, most: number): number {
  const count = reader.u32();
  if (count > most) throw new MalformedMessage(`a list of ${count}`);
  return count;
}
