/** A system's server of an earlier release must never run a call without its options. */
import { pathToFileURL } from 'node:url';
import { test } from 'tap';
import { encodeMessage, withRoute } from '../../src/services/system/messaging/messages.js';
import { previousRelease, skip } from './previous-release.js';

test('upgrade: 0.8.0 reads a plain call, and drops one with options', { skip }, async (t) => {
  const url = pathToFileURL(previousRelease('src/services/system/messages.js', '0.8.0'));
  const { decodeMessage } = await import(url.href);
  const event = { type: 'pay' };
  for (const kind of ['event', 'awaited'] as const) {
    for (const isStrict of [false, true]) {
      for (const mayCreate of [false, true]) {
        const body = encodeMessage(kind, event, { isStrict, mayCreate });
        const expected = isStrict || !mayCreate ? undefined : { kind, event };
        t.same(decodeMessage(body), expected);
        t.same(decodeMessage(withRoute(body, { from: 'application', to: 'order#A' })), expected);
      }
    }
  }
});
