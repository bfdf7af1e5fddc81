/** Encodes an actor recording as one positional msgpack array. */
import { decode, type Encodable, encode } from '../../../actors/codec/positional.js';
import { codeOfKind, kindOfCode } from '../../../actors/message-kinds.js';
import type { Envelope, Input, Micros } from '../../../actors/ports.js';
import { ConclaveError } from '../support/errors.js';
import { type ActorRecording, RECORDING_LISTS, RECORDING_VERSION } from './actor-recording.js';

const HEAD = ['version', 'name', 'incarnation', 'bootedAt', 'input'] as const;
/** The fields of a recording, in their encoded order. */
const FIELDS = [...HEAD, ...RECORDING_LISTS, 'state', 'error'] as const;

/**
 * Encodes a recording as bytes, to write to a file or send to another thread.
 *
 * @example
 * writeFileSync('actor.rec', encodeRecording(recording));
 */
export function encodeRecording(recording: ActorRecording): Uint8Array {
  const batches = recording.batches.map(({ now, inputs }) => [now, inputs.map(encodeInput)]);
  const fields = { ...recording, batches };
  return encode(FIELDS.map((name) => fields[name] as Encodable));
}

/**
 * Decodes the output of `encodeRecording`. Throws a `ConclaveError` with the code `INPUT` if the
 * bytes are not a recording.
 *
 * @example
 * const recording = decodeRecording(readFileSync('actor.rec'));
 */
export function decodeRecording(bytes: Uint8Array): ActorRecording {
  try {
    const fields = decode(bytes) as [number, ...unknown[]];
    if (fields[0] !== RECORDING_VERSION) {
      throw new Error(`version ${fields[0]}; this program reads ${RECORDING_VERSION}`);
    }
    const named = Object.fromEntries(FIELDS.map((name, at) => [name, fields[at]]));
    const invalid = RECORDING_LISTS.find((name) => !Array.isArray(named[name]));
    if (invalid !== undefined) throw new Error(`field ${FIELDS.indexOf(invalid)} is not a list`);
    if (typeof named['name'] !== 'string') throw new Error('its actor has no name');
    const encoded = named['batches'] as [Micros, unknown[][]][];
    const batches = encoded.map(([now, inputs]) => ({ now, inputs: inputs.map(decodeInput) }));
    return { ...(named as unknown as ActorRecording), batches };
  } catch (cause) {
    throw new ConclaveError('INPUT', `not a recording of an actor: ${String(cause)}`, { cause });
  }
}

function encodeInput(input: Input): Encodable {
  switch (input.type) {
    case 'message': {
      const { from, to, kind, rpc, correlation, incarnation, payload } = input.envelope;
      return [0, from, to, codeOfKind(kind), rpc, correlation, incarnation, payload];
    }
    case 'timer':
      return [1, input.timer];
    case 'persisted':
      return input.syncMicros === undefined ? [2, input.upTo] : [2, input.upTo, input.syncMicros];
    case 'noReply':
      return [3, input.to, codeOfKind(input.kind), input.correlation];
    case 'completed':
      return [4, input.port, input.event as Encodable];
  }
}

function decodeInput(fields: unknown[]): Input {
  const [type, a, b, c] = fields as [number, string, string & number, number];
  switch (type) {
    case 0:
      return { type: 'message', envelope: decodeEnvelope(fields) };
    case 1:
      return { type: 'timer', timer: a };
    case 2:
      if (fields.length < 3) return { type: 'persisted', upTo: fields[1] as number };
      return { type: 'persisted', upTo: fields[1] as number, syncMicros: fields[2] as number };
    case 3:
      return { type: 'noReply', to: a, kind: kindOfCode(b), correlation: c };
    case 4:
      return { type: 'completed', port: a, event: fields[2] };
    default:
      throw new Error(`unknown input ${String(type)}`);
  }
}

function decodeEnvelope(fields: unknown[]): Envelope {
  const [, from, to, code, rpc, correlation, incarnation, payload] = fields;
  const kind = kindOfCode(code as number);
  return { from, to, kind, rpc, correlation, incarnation, payload } as Envelope;
}
