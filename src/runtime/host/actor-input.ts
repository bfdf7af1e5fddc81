/**
 * Copies the `input` of an actor to its thread. Structured cloning refuses Temporal values, and
 * silently turns some other built-in objects, such as an `AbortController`, into `{}`.
 */
import { builtInClassOf, isError, opaqueClassOf } from '../structured/built-ins.js';
import { decodeStructured, encodeStructured, NotCloneable } from '../structured/structured.js';
import { isTemporalClass } from '../structured/temporal.js';
import { visitObjects } from '../structured/visit-objects.js';
import type { ActorSetup } from './control-protocol.js';

/** Returns the fields that carry the input. Throws if the copy of a part would lose its content. */
export function sentInput(input: unknown): Pick<ActorSetup, 'input' | 'isInputEncoded'> {
  let hasTemporal = false;
  let sharesMemory = false;
  const check = (part: object): void => {
    const builtIn = builtInClassOf(part);
    hasTemporal ||= isTemporalClass(builtIn);
    sharesMemory ||= ArrayBuffer.isView(part) && part.buffer instanceof SharedArrayBuffer;
    const name = builtIn || isError(part) ? undefined : opaqueClassOf(part);
    if (name !== undefined && opaqueClassOf(structuredClone(part)) === undefined) {
      throw new NotCloneable(`an instance of ${name}`);
    }
  };
  visitObjects(input, check, (part) => opaqueClassOf(part) === undefined);
  if (!hasTemporal) return { input };
  if (sharesMemory) throw new NotCloneable('shared memory together with a Temporal value');
  return { input: encodeStructured(input, { isStrict: true }), isInputEncoded: true };
}

export function withDecodedInput(setup: ActorSetup): ActorSetup {
  if (setup.isInputEncoded !== true) return setup;
  return { ...setup, input: decodeStructured(setup.input as Uint8Array), isInputEncoded: false };
}
