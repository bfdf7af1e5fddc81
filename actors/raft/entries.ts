/**
 * The byte format of a log entry: one byte for its kind, then the command or configuration. The log
 * cache, the disk and the network share this format, so an entry is encoded only once.
 */
import { type Configuration, MEMBERS_MAX } from '../../machines/raft/configuration.js';
import type { PlacedConfiguration } from '../../machines/raft/log-metadata.js';
import { array, count, MalformedMessage, text, unpack } from '../codec/fields.js';
import { type Encodable, encode } from '../codec/positional.js';
import { forEachPacked } from '../log-cache.js';

const COMMAND = 0;
const NO_OP = 1;
const CONFIGURATION = 2;

const LENGTH_BYTES = 4;

/** Packs client commands into consecutive length-prefixed entries. */
export function packCommands(commands: readonly Uint8Array[]): Uint8Array {
  let sizeBytes = 0;
  for (const command of commands) sizeBytes += LENGTH_BYTES + 1 + command.length;
  const packed = new Uint8Array(sizeBytes);
  let at = 0;
  for (const command of commands) {
    const length = 1 + command.length;
    packed[at] = length;
    packed[at + 1] = length >>> 8;
    packed[at + 2] = length >>> 16;
    packed[at + 3] = length >>> 24;
    packed[at + LENGTH_BYTES] = COMMAND;
    packed.set(command, at + LENGTH_BYTES + 1);
    at += LENGTH_BYTES + length;
  }
  return packed;
}

/** Encodes a configuration entry, or a no-op if `configuration` is null. */
export function ownEntry(configuration: Configuration | null): Uint8Array {
  if (configuration === null) return Uint8Array.of(NO_OP);
  const fields = encode(fromConfiguration(configuration));
  const entry = new Uint8Array(1 + fields.length);
  entry[0] = CONFIGURATION;
  entry.set(fields, 1);
  return entry;
}

/** Returns a view of the entry's command, or null for a no-op or configuration entry. */
export function commandOf(entry: Uint8Array): Uint8Array | null {
  return entry[0] === COMMAND ? entry.subarray(1) : null;
}

/** Validates packed entries from a peer or from disk. Returns their count and configurations. */
export function readEntries(
  packed: Uint8Array,
  first: number,
): { readonly count: number; readonly configurations: readonly PlacedConfiguration[] } {
  const configurations: PlacedConfiguration[] = [];
  try {
    const count = forEachPacked(packed, (entry, offset) => {
      const kind = entry[0];
      if (kind === CONFIGURATION) {
        configurations.push([first + offset, toConfiguration(unpack(entry.subarray(1)))]);
      } else if (kind !== COMMAND && kind !== NO_OP) {
        throw new MalformedMessage(`an entry of kind ${kind}`);
      }
    });
    return { count, configurations };
  } catch (error) {
    if (error instanceof RangeError) throw new MalformedMessage(error.message);
    throw error;
  }
}

export function fromConfiguration(configuration: Configuration): Encodable {
  const { voters, outgoing, learners, learnersNext, epoch } = configuration;
  return [voters, outgoing, learners, learnersNext, ...(epoch === undefined ? [] : [epoch])];
}

export function toConfiguration(value: unknown): Configuration {
  const fields = array(value, 4);
  const [voters, outgoing, learners, learnersNext] = fields.slice(0, 4).map(names);
  const epoch = fields.length > 4 && { epoch: count(fields[4]) };
  const configuration = { voters, outgoing, learners, learnersNext, ...epoch } as Configuration;
  const all = [...configuration.voters, ...configuration.outgoing];
  if (configuration.learners.some((id) => all.includes(id))) {
    throw new MalformedMessage('a member is both a voter and a learner');
  }
  return configuration;
}

/** Decodes a list of members, which must be sorted, unique and at most `MEMBERS_MAX` long. */
function names(value: unknown): readonly string[] {
  const list = array(value, 0).map(text);
  if (list.length > MEMBERS_MAX) throw new MalformedMessage(`${list.length} members`);
  for (let at = 1; at < list.length; at++) {
    if ((list[at - 1] as string) >= (list[at] as string)) {
      throw new MalformedMessage('members out of order');
    }
  }
  return list;
}
