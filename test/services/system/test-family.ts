/** A family on a test host, and calls to its members. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import * as xstate from 'xstate';
import { keyOf } from '../../../src/services/system/index.js';
import { memberAddress } from '../../../src/services/system/messaging/addresses.js';
import { encodeMessage, withRoute } from '../../../src/services/system/messaging/messages.js';
import { message, TestHost } from './test-host.js';

export const x: any = xstate;

export const machine = x.createMachine({
  context: ({ self, input }: any) => ({ key: keyOf(self), list: input.list }),
  initial: 'open',
  states: {
    open: {
      on: {
        add: { actions: ({ context, event }: any) => context.list.push(event.text.trim()) },
        wait: 'waiting',
        break: 'broken',
        finish: 'finished',
      },
    },
    waiting: {
      invoke: { src: x.fromPromise(async () => {}), input: ({ context }: any) => context.key },
      after: { 100: 'finished' },
    },
    broken: { after: { 1: { actions: () => JSON.parse('{') } } },
    finished: { type: 'final' },
  },
});
const spec = { machine, persist: true, input: { list: [] } };

export function call(
  key: string,
  event: any,
  kind: 'awaited' | 'remove' = 'awaited',
  options?: any,
) {
  const route = { from: 'application', to: memberAddress('me', key) };
  const payload = withRoute(encodeMessage(kind, event, options), route);
  return message(event, { from: 'application', rpc: 'request', payload });
}
export const add = (key: string, text?: string) => call(key, { type: 'add', text });
export const remove = (key: string) => call(key, { type: 'remove' }, 'remove');
export const familyOf = (records: Uint8Array[] = [], more = {}, options = {}) => {
  return new TestHost({ ...spec, ...more }, records, { isFamily: true, ...options });
};
