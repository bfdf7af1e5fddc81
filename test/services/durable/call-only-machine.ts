/** The address of a call-only host, and a machine that logs where its work runs. */
import { createMachine, emit, forwardTo, fromCallback } from 'xstate';
import { clientAddress } from '../../../actors/client-address.js';

export const CALLER = clientAddress('caller', 'test');

export function machineOf(name: string, log: string[], version = '1') {
  const src = fromCallback<{ type: 'say'; n: number }>(({ receive }) => {
    log.push(`${name} starts`);
    receive((event) => log.push(`${name} gets ${event.n}`));
  });
  return createMachine({
    version,
    invoke: { id: 'job', src },
    after: { 50: { actions: () => void log.push(`${name} fires`) } },
    on: { say: { actions: [forwardTo('job'), emit({ type: 'said' })] } },
  });
}
