/** A job fails if unawaited work can still emit, and succeeds with connections that are idle. */
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { createServer as createTlsServer } from 'node:tls';
import { t as file, type Test, test } from 'tap';
import { mapReduce } from '../../../src/services/mapreduce/job/job.js';
import { Authority, NO_OPENSSL } from '../../runtime/gateway/certificates.js';
import { conclave } from '../../tools/cli/child.js';
import { outputOf } from '../../tools/cli/workshop.js';

file.setTimeout(0);

/** Each server answers the request `fast` at once, and never finishes its answer to any other. */
async function portsOf(t: Test, folder: string): Promise<number[]> {
  const answer = (socket: Socket): void => {
    socket.on('data', (data) => String(data).startsWith('fast') && socket.write('up'));
    socket.on('error', () => {});
  };
  const certs = new Authority(join(folder, 'ca')).issue(join(folder, 'certs'));
  const [key, cert] = ['server.key', 'server.crt'].map((it) => readFileSync(join(certs, it)));
  const servers: Server[] = [
    createServer(answer),
    createTlsServer({ key, cert }, answer),
    createHttpServer(({ url }, response) => {
      if (url === '/fast') response.end('up');
      else if (url === '/partial') response.write('u');
    }),
  ];
  t.teardown(() => servers.map((it) => it.close()));
  await Promise.all(servers.map((it) => once(it.listen(0, '127.0.0.1'), 'listening')));
  return servers.map((it) => (it.address() as AddressInfo).port);
}

/** `kept` stands for any accidental reference to `emit`, such as a listener that `map` declares. */
function appWith([tcpPort, tlsPort, httpPort]: number[], head: string, body: string): string {
  return `import { once } from 'node:events';
    import { readFileSync } from 'node:fs';
    import * as http from 'node:http';
    import * as net from 'node:net';
    import { text } from 'node:stream/consumers';
    import { setTimeout as sleep } from 'node:timers/promises';
    import * as tls from 'node:tls';
    const ca = readFileSync(new URL('certs/ca.crt', import.meta.url));
    const openTcp = () => net.connect(${tcpPort}, '127.0.0.1');
    const openTls = () => tls.connect(${tlsPort}, '127.0.0.1', { ca });
    const url = (path) => 'http://127.0.0.1:${httpPort}/' + path;
    const get = async (path) => text((await once(http.get(url(path)), 'response'))[0]);
    const ask = (request) => (socket.write(request), once(socket, 'data'));
    let socket, kept;
    ${head};
    export async function map(file, contents, emit) { emit('k', 1); ${body}; }
    export const reduce = (key, values) => values.length;`;
}

type App = readonly [head: string, body: string];

const LATE = "() => emit('late', 1)";
const EMITTING: readonly App[] = [
  ['', `[1].forEach(async () => emit('late', await sleep(3_600_000)))`],
  ['', `socket = openTcp(); ask('slow').then(${LATE})`],
  ['', `socket = openTcp(); ask('fast').then(() => once(socket, 'data')).then(${LATE})`],
  ['', `socket = openTls(); await ask('fast'); ask('slow').then(${LATE})`],
  ["socket = openTcp(); await once(socket, 'connect')", `ask('slow').then(${LATE})`],
  ['', `fetch(url('slow')).then(${LATE})`],
  ['', `fetch(url('partial')).then((it) => it.text()).then(${LATE})`],
  ['', `await get('fast'); await sleep(1); get('slow').then(${LATE}); await sleep(1)`],
  ['setInterval(() => kept?.(), 3_600_000)', `kept = ${LATE}`],
];

const HARMLESS: readonly App[] = [
  ['', "kept = emit; console.log('output is no request')"],
  ['', "kept = emit; socket = openTcp(); await once(socket, 'connect')"],
  ['', "kept = emit; socket = openTcp(); await ask('fast')"],
  ['', "kept = emit; socket = openTls(); await ask('fast')"],
  ['socket = openTcp()', "kept = emit; await ask('fast')"],
  ['', "kept = emit; await get('fast'); await (await fetch(url('fast'))).text()"],
  ['', "socket = openTcp(); socket.write('no reply is expected')"],
  // A connection pool has a timer that closes an idle connection.
  ['', "socket = openTcp(); await ask('fast'); setTimeout(() => socket.end(), 3_600_000)"],
];

async function projectOf(t: Test) {
  const folder = t.testdir({ input: 'text' });
  const ports = await portsOf(t, folder);
  let count = 0;
  return ([head, body]: App) => {
    const app = join(folder, `app-${++count}.mjs`);
    writeFileSync(app, appWith(ports, head, body));
    const options = { app, inputs: [join(folder, 'input')], out: `${app}.out`, reduces: 1 };
    const filter = conclave(['mapreduce', 'map', app], { stdin: 'text' });
    return { out: options.out, job: mapReduce({ ...options, workers: 1 }), filter };
  };
}

test('mapreduce: work that can emit fails the job', { skip: NO_OPENSSL }, async (t) => {
  const run = await projectOf(t);
  const message = /can still call emit; await that work in map/;
  for (const app of EMITTING) {
    const { job, filter } = run(app);
    await t.rejects(job, { code: 'JOB_FAILED', message }, app.join('; '));
    t.match(await filter, { code: 1, stdout: '', stderr: message }, app.join('; '));
  }
});

test('mapreduce: an idle connection does not fail the job', { skip: NO_OPENSSL }, async (t) => {
  const run = await projectOf(t);
  for (const app of HARMLESS) {
    const { job, filter, out } = run(app);
    await t.resolves(job, app.join('; '));
    t.same(outputOf(out), ['k 1']);
    t.match(await filter, { code: 0, stdout: /^k\t/ }, app.join('; '));
  }
});
