/** Other users of the machine cannot read the data that Conclave stores. */
import { mkdirSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { t as file, test } from 'tap';
import { isLockName } from '../../../src/runtime/storage/directory/process-lock.js';
import { newJobId, OutputDirectory } from '../../../src/services/mapreduce/output-directory.js';
import { startServer } from '../../../src/services/redis/index.js';
import { pathsBelow } from '../../paths-below.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { freePorts } from '../../store/bootstrap/fleet.js';
import { makeCertificates } from '../tls/fixtures.js';

file.setTimeout(0);
process.umask(0o022);

const modeOf = (path: string): number => statSync(path, { throwIfNoEntry: false })?.mode ?? 0;

for (const kind of ['new', 'empty']) {
  test(`everything in a data directory that was ${kind} is private`, async (t) => {
    const dataDir = join(t.testdir(), 'data');
    if (kind === 'empty') mkdirSync(dataDir);
    const [peerPort = 0] = await freePorts(1);
    const { server: certs } = await makeCertificates(join(t.testdirName, 'certs'));
    const member = { join: [`127.0.0.1:${peerPort}`], peerPort, certs };
    const how = kind === 'new' ? { fsync: false } : member;
    const server = await startServer({ dataDir, replicas: 1, port: 0, password: 'pw', ...how });
    t.teardown(() => server.close());
    const client = new WireClient(server.port);
    await client.ask('AUTH', 'pw');
    t.equal(await client.ask('SET', 'key', 'v'.repeat(4 * 1024 * 1024)), 'OK');
    t.equal(await client.ask('CONCLAVE.ADMIN', 'snapshot', '1'), 'OK');
    const paths = ['.', ...pathsBelow(dataDir)].filter((path) => !isLockName(basename(path)));
    t.match(paths.join(), /\.log.*snapshots\/./, 'there are logs and snapshots');
    t.same(
      paths.filter((path) => (modeOf(join(dataDir, path)) & 0o077) !== 0),
      [],
    );
  });
}

test("a MapReduce job's intermediate files are closed to users who cannot write them", async (t) => {
  const out = t.testdir();
  t.teardown(() => void process.umask(0o022));
  for (const [umask, mode] of [
    [0o022, 0o700],
    [0o002, 0o770],
  ] as const) {
    process.umask(umask);
    const output = await OutputDirectory.open({ out, jobId: newJobId(), force: false });
    t.equal(modeOf(output.directory) & 0o777, mode);
    output.close();
  }
});
