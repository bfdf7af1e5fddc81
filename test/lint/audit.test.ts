import { spawnSync } from 'node:child_process';
import { chmodSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Test, test } from 'tap';

const AUDIT = fileURLToPath(new URL('../../../lint/audit.mjs', import.meta.url));

/** Runs the gate where `npm` gives this answer. */
function audited(t: Test, answer: unknown) {
  const npm = `#!/bin/sh\ncat "$(dirname "$0")/answer"\n`;
  const bin = t.testdir({
    answer: JSON.stringify(answer),
    npm,
    'npm.cmd': '@type "%~dp0answer"\r\n',
  });
  chmodSync(join(bin, 'npm'), 0o755);
  const env = { ...process.env, PATH: `${bin}${delimiter}${process.env['PATH']}` };
  const { status, stdout } = spawnSync(process.execPath, [AUDIT], { env, encoding: 'utf8' });
  return { status, stdout };
}

const counts = { info: 0, low: 1, moderate: 1, high: 0, critical: 0, total: 2 };

test('audit: a high-severity vulnerability in a shipped dependency fails the build', (t) => {
  const metadata = { vulnerabilities: { ...counts, high: 1, total: 3 } };
  const ws = { name: 'ws', severity: 'high', range: '<8.17.1' };
  const { status, stdout } = audited(t, { vulnerabilities: { ws }, metadata });
  t.equal(status, 1);
  t.match(stdout, /^ws <8\.17\.1: high/);
  t.end();
});

test('audit: less severe vulnerabilities pass, and an audit that cannot run says so', (t) => {
  const quiet = audited(t, { vulnerabilities: {}, metadata: { vulnerabilities: counts } });
  t.match(quiet, { status: 0, stdout: /no known hole of high severity in what ships \(2 lesser/ });
  const offline = audited(t, { message: 'getaddrinfo ENOTFOUND', error: { summary: '' } });
  t.match(offline, { status: 0, stdout: /NOT DONE.*ENOTFOUND/ });
  t.end();
});
