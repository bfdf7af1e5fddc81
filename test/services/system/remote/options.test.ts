/** The refusals of `connectSystem` and of its relay, without a system. */
import { test } from 'tap';
import { Calls } from '../../../../src/services/system/calls/calls.js';
import { CallerPort } from '../../../../src/services/system/cluster/access/caller-port.js';
import { isAllowed } from '../../../../src/services/system/cluster/calls/caller-rights.js';
import { connectSystem } from '../../../../src/services/system/index.js';
import {
  headerBytesOf,
  writeCallHeader,
} from '../../../../src/services/system/messaging/call-header.js';
import { slottedCorrelation } from '../../../../src/services/system/messaging/caller-table.js';
import { encodeControl } from '../../../../src/services/system/messaging/frames.js';
import {
  decodeMessage,
  encodeMessage,
  withRoute,
} from '../../../../src/services/system/messaging/messages.js';
import { Outbox } from '../../../../src/services/system/outbox.js';
import { CallerFile } from '../../../../src/services/system/remote/caller-file.js';
import {
  CLIENT_PROTOCOL,
  clientFrame,
  TO_SERVER,
  type ToServer,
} from '../../../../src/store/remote/client-protocol.js';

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
  const routed = (from: string, to: string) => {
    return { ...call(own, own), payload: withRoute(call(own, own).payload, { from, to }) };
  };
  t.ok(isAllowed(own, call(own, own)));
  t.ok(isAllowed(own, routed('application', 'order#1')));
  for (const message of [
    call(other, own),
    call(own, other),
    call(own, own, 2),
    { ...call(own, own), payload: ack },
    { ...call(own, own), payload: encodeMessage('handled', { type: 'handled' }) },
    routed('till', 'order#1'),
    routed('application', 'order#1##tag'),
    { type: 'open', slot: 1 },
    { type: 'command', id: 1, command: { type: 'kill', name: 'till' } },
    { type: 'question', id: 1, driver: 'till', question: { type: 'backup', step: 'next' } },
  ] as const) {
    t.notOk(isAllowed(own, message), message.type);
  }
});

test("a driver refuses a remote caller's internal event", async (t) => {
  const sent: Uint8Array[] = [];
  const driver = {
    spec: {},
    outbox: new Outbox(),
    log: {},
    capacityError: () => undefined,
    send: ({ payload }: { payload: Uint8Array }) => sent.push(payload),
    deliver: () => void t.fail('the machine gets the event'),
  };
  const calls = new Calls(driver as never, []);
  const payload = encodeMessage('event', { type: 'pay' });
  const envelope = { from: 'application', correlation: slottedCorrelation(-77, 1), payload };
  for (const type of ['xstate.stop', 'xstate.done.actor.charge', 'conclave.restored']) {
    calls.receive(envelope as never, { kind: 'event', event: { type }, caller: 'a#1' } as never);
    const refusal = { kind: 'refused', event: { error: { code: 'USAGE' } } };
    t.match(decodeMessage(sent.pop() as Uint8Array), refusal, type);
  }
});

test('a server takes the frames of a connected caller once it has cluster version 8', async (t) => {
  const status = { cluster: 'old', clusterVersion: 7, reachesActors: true };
  let count = 0;
  const receive = () => void count++;
  const port = new CallerPort({ status: () => status, receive, administer: async () => 'OK' });
  const ignore = (): void => {};
  const client = port.accept({ waitingBytes: 0, write: ignore, end: ignore, destroy: ignore });
  t.teardown(() => client.closed(undefined));
  const flags = { protocol: CLIENT_PROTOCOL, routesByGroup: true, isSpare: false };
  const hello = { type: 'hello', role: 'caller', secret: 's', token: '', ...flags } as const;
  const frame = { type: 'frame', payload: new Uint8Array(1) } as const;
  const send = (message: ToServer) => client.received(Buffer.from(clientFrame(TO_SERVER, message)));
  send(hello);
  send(frame);
  t.equal(count, 0);
  status.clusterVersion = 8;
  send(frame);
  t.equal(count, 1);
});

test('callers expire with a missing or corrupt file, but not with a failed read', async (t) => {
  const folder = t.testdir({ corrupt: { 'callers.json': '[-1' }, failing: { 'callers.json': {} } });
  const idsIn = (name: string) => new CallerFile(`${folder}/${name}`, t.fail).ids;
  t.same([idsIn('.'), idsIn('corrupt')], [[], []]);
  t.throws(() => idsIn('failing'), { code: 'STORAGE' });
});
