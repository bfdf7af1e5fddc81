import { readFileSync } from 'node:fs';
import { t as file, test } from 'tap';
import { apiFixture, RECORDED } from '../runtime/storage/released-data.js';
import { currentApi, missingFrom } from './public-api.js';

file.setTimeout(0);

const api = currentApi();

for (const release of RECORDED) {
  test(`every export, member, command and flag of ${release} still exists`, async (t) => {
    t.same(missingFrom(api, readFileSync(apiFixture(release), 'utf8')), []);
  });
}

test('a removed export, member, error code or flag is detected', async (t) => {
  const recorded = [
    'conclave gone:',
    'conclave/kv Clerk: get gone',
    'conclave ErrorCode: GONE USAGE',
    'command serve: --gone --port',
  ];
  t.same(missingFrom(api, recorded.join('\n')), [
    'conclave gone',
    'conclave/kv Clerk: gone',
    'conclave ErrorCode: GONE',
    'command serve: --gone',
  ]);
});
