import { copyFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { connectDurable } from '../../../src/entry/lazy.js';
import { Certificates } from '../../../src/runtime/gateway/certificates.js';
import { makeClientCertificate } from '../../../src/runtime/gateway/make-certificates.js';
import { parsePlace } from '../../../src/runtime/gateway/place.js';
import { askPlace } from '../../../src/runtime/gateway/questions.js';
import {
  finishRotation,
  reissueAll,
  startRotation,
} from '../../../src/runtime/gateway/rotate-authority.js';
import { SocketTransport } from '../../../src/runtime/gateway/socket-transport.js';
import { conclaveHere } from '../../tools/cli/in-process.js';
import { Fleet } from '../bootstrap/fleet.js';
import { machines } from './orders.js';
import { makeCertificates } from './processes.js';

test('app certificates: a server accepts only a valid one, also after a rotation', async (t) => {
  const fleet = await Fleet.of(t, ['a']);
  const { ca, server, app } = await makeCertificates(fleet.dataOf('certs'));
  await fleet.start('a', { words: ['--durable', '--certs', server] }).ready();
  const use = async (certs?: string): Promise<void> => {
    const durable = await connectDurable({
      servers: [fleet.list],
      machines,
      ...(certs && { certs }),
    });
    await durable.create('ledger', '0').finally(() => durable.close());
  };
  const [expired, redis] = [fleet.dataOf('expired'), fleet.dataOf('redis')];
  await makeClientCertificate(ca, expired, { name: 'x', days: -0.01 }, 'app');
  await makeClientCertificate(ca, redis, { name: 'x', days: 1 });
  for (const it of ['crt', 'key'])
    renameSync(join(redis, `client.${it}`), join(redis, `app.${it}`));
  const foreign = (await makeCertificates(fleet.dataOf('foreign'))).app;
  await t.rejects(use(foreign), { code: 'REFUSED', message: /its certificate was issued/ });
  copyFileSync(join(ca, 'ca.crt'), join(foreign, 'ca.crt'));
  await t.rejects(use(foreign), { code: 'REFUSED', message: /not from an authority/ });
  await t.rejects(use(expired), { code: 'REFUSED', message: /has expired/ });
  await t.rejects(use(redis), { code: 'REFUSED', message: /not for an application/ });
  await t.rejects(use(), { code: 'REFUSED', message: /uses TLS certificates and this client/ });
  await conclaveHere(['cert', 'app', 'cli', '--dir', ca]);
  await t.resolves(use(join(ca, 'apps', 'cli')));
  for (const step of [startRotation, reissueAll, finishRotation]) {
    await step(ca, 100);
    await t.resolves(use(app), step.name);
  }
});

test('app certificates grant no server or admin rights', async (t) => {
  const fleet = await Fleet.of(t, ['a']);
  const { server, app } = await makeCertificates(fleet.dataOf('certs'));
  const words = ['--certs', server, '--tls-client-ca', join(server, 'ca.crt')];
  const port = await fleet.start('a', { words }).ready();
  const transport = new SocketTransport(new Certificates(app, 'app'));
  const question = askPlace(transport, parsePlace(fleet.list), { type: 'who' }, 60_000);
  await t.rejects(question, { code: 'REFUSED', message: /certificate/ });
  const status = (stem: string) => {
    const files = [
      '--cacert',
      join(app, 'ca.crt'),
      '--cert',
      `${stem}.crt`,
      '--key',
      `${stem}.key`,
    ];
    return conclaveHere(['admin', 'status', '--port', `${port}`, ...files]);
  };
  t.match((await status(join(server, 'server'))).stdout, 'configuration');
  t.match(await status(join(app, 'app')), { stdout: /^$/, stderr: /certificate/ });
});
