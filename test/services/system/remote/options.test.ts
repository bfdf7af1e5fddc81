/** The refusals of `connectSystem` and of its relay, without a system. */
import { test } from 'tap';
import { CallerPort } from '../../../../src/services/system/cluster/access/caller-port.js';
import { isAllowed } from '../../../../src/services/system/cluster/calls/caller-rights.js';
import { connectSystem } from '../../../../src/services/system/index.js';
import {
  headerBytesOf,
  writeCallHeader,
} from '../../../../src/services/system/messaging/call-header.js';
import { slottedCorrelation } from '../../../../src/services/system/messaging/caller-table.js';
import { encodeControl } from '../../../../src/services/system/messaging/frames.js';
import { encodeMessage } from '../../../../src/services/system/messaging/messages.js';

test('connectSystem refuses contradictory options, and a directory without a system', async (t) => {
  const dataDir = t.testdir();
  await t.rejects(connectSystem({}), { code: 'USAGE', message: /either 'servers'/ });
  await t.rejects(connectSystem({ dataDir, servers: ['localhost'] }), { code: 'USAGE' });
  await t.rejects(connectSystem({ dataDir, certs: dataDir }), { code: 'USAGE' });
  const absent = connectSystem({ dataDir, connectTimeoutMs: 1 });
  await t.rejects(absent, { code: 'UNREACHABLE', message: /no running system uses/ });
});

test('connectSystem names the cluster version that it needs', async (t) => {
  const dataDir = t.testdir();
  const port = new CallerPort({
    status: () => ({ cluster: 'old', clusterVersion: 7, reachesActors: true }),
    receive: () => t.fail('the server takes a frame'),
    administer: async () => 'OK',
  });
  await port.openDirectory(dataDir, (warning) => t.fail(warning));
  const refusal = { code: 'USAGE', message: /connectSystem needs cluster version 8/ };
  await t.rejects(connectSystem({ dataDir }), refusal);
  port.close();
});

test('a remote caller cannot operate the system, or act as another caller', async (t) => {
  const [own, other] = [-1234567, -7654321];
  const call = (caller: number, correlationOf: number, floor = 1) => {
    const options = { isStrict: false, mayCreate: true, headerBytes: headerBytesOf(undefined) };
    const payload = encodeMessage('awaited', { type: 'pay' }, options);
    writeCallHeader(payload, { caller, number: 1, floor });
    const correlation = slottedCorrelation(correlationOf, 1);
    return { type: 'call', driver: 'till', correlation, payload } as const;
  };
  const ack = encodeControl({ kind: 'ack', position: 9, received: 9 });
  t.ok(isAllowed(own, call(own, own)));
  for (const message of [
    call(other, own),
    call(own, other),
    call(own, own, 2),
    { ...call(own, own), payload: ack },
    { type: 'open', slot: 1 },
    { type: 'command', id: 1, command: { type: 'kill', name: 'till' } },
    { type: 'question', id: 1, driver: 'till', question: { type: 'backup', step: 'next' } },
  ] as const) {
    t.notOk(isAllowed(own, message), message.type);
  }
});
