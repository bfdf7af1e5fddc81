import { test } from 'tap';
import { mayRunScriptUnderShortage } from '../../../src/services/redis/dispatch/resource-checks.js';
import { type CommandSpec, commandOf } from '../../../src/services/redis/store/commands.js';

function isBegun(line: string, usedBytes: number, freeBytes: number): boolean {
  const argv = line.split(' ').map((word) => Buffer.from(word));
  const memory = { usedBytes, maxBytes: 100, copies: 3, heapBytes: 0, heapMaxBytes: 1 };
  const room = { memory, space: { freeBytes, reserveBytes: 100 } };
  const spec = commandOf(argv) as CommandSpec;
  return mayRunScriptUnderShortage(
    room as Parameters<typeof mayRunScriptUnderShortage>[0],
    spec,
    argv,
  );
}

test('resource checks: scripts still start in a full store, up to a hard limit', (t) => {
  t.ok(isBegun('EVAL x 0', 110, 90));
  t.notOk(isBegun('EVAL x 0', 130, 90));
  t.notOk(isBegun('EVAL x 0', 110, 40));
  t.notOk(isBegun('SET k v', 110, 90));
  t.notOk(isBegun('FUNCTION LOAD x', 110, 90));
  t.end();
});
