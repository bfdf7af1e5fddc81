import * as fc from 'fast-check';
import { test } from 'tap';
import { ByteWriter } from '../../../actors/codec/bytes.js';
import { UnitReader } from '../../../actors/codec/unit-reader.js';

/** Short units, and some that are longer than what is copied at first. */
const length = fc.oneof(fc.integer({ min: 0, max: 40 }), fc.integer({ min: 900, max: 9000 }));
const lengths = fc.array(length, { minLength: 1, maxLength: 12 });
const cuts = fc.array(fc.integer({ min: 1, max: 5000 }), { minLength: 1, maxLength: 12 });

/** Each unit as its first byte and its length. */
function unitsOf(bytes: Uint8Array, pieces: readonly number[], stopAt: number): string[] {
  const units = new UnitReader();
  const found: string[] = [];
  const take = (piece: Uint8Array, most: number): void => {
    let left = most;
    units.take(piece, (reader) => {
      const unit = reader.bytes();
      if (unit.some((byte) => byte !== unit[0])) throw new Error('a unit is mixed up');
      found.push(`${unit[0]}:${unit.byteLength}`);
      return --left > 0;
    });
  };
  for (let at = 0, turn = 0; at < bytes.byteLength; turn++) {
    const end = at + (pieces[turn % pieces.length] as number);
    take(bytes.subarray(at, end), stopAt);
    at = end;
  }
  // Those before which it has stopped.
  take(new Uint8Array(0), Number.POSITIVE_INFINITY);
  if (units.rest.byteLength > 0) throw new Error('something is left');
  return found;
}

test('codec: units are read whole and in order, wherever their bytes are cut', async (t) => {
  const check = (sizes: readonly number[], pieces: readonly number[], stopAt: number): void => {
    const writer = new ByteWriter(100);
    for (const [at, size] of sizes.entries()) writer.bytes(new Uint8Array(size).fill(at + 1));
    const wanted = sizes.map((size, at) => `${size === 0 ? undefined : at + 1}:${size}`);
    const found = unitsOf(writer.finish(), pieces, stopAt);
    if (found.join() !== wanted.join()) throw new Error(`expected ${wanted}, found ${found}`);
  };
  const stopAt = fc.constantFrom(1, 3, 1000);
  await t.resolves(fc.assert(fc.property(lengths, cuts, stopAt, check), { seed: 1 }));
});
