import { readFileSync } from 'node:fs';
import { test } from 'tap';
import { packageVersion } from '../../src/runtime/platform/package-version.js';
import { RECORDED } from '../runtime/storage/released-data.js';

test('release: the changelog names the version, and its newest release is recorded', async (t) => {
  const changelog = readFileSync(new URL('../../../CHANGELOG.md', import.meta.url), 'utf8');
  const [, newest = ''] = /^## (\S+) \(\d{4}-\d\d-\d\d\)$/m.exec(changelog) ?? [];
  if (!packageVersion().endsWith('-dev')) t.equal(newest, packageVersion());
  t.ok(RECORDED.includes(newest), `npm run release:record has recorded ${newest}`);
});
