import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { test } from 'tap';
import { readResults } from '../../../bench/framework/compare.js';
import { readCertificates, readPrivateKey } from '../../../src/runtime/tls/tls-files.js';
import { parseHistory } from '../../../src/tools/checker/public.js';
import { passwordIn } from '../../../src/tools/cli/input-text.js';
import { readDocuments } from '../../../src/tools/cli/proof/documents.js';
import { savedForms } from './saved-forms.js';

const BANNER = '\n> conclave start\n> node start.js\n\n';
const PKCS8 = { type: 'pkcs8', format: 'pem' } as const;
const KEY = String(generateKeyPairSync('ed25519').privateKey.export(PKCS8));

const READERS: [name: string, text: string, read: (file: string) => unknown][] = [
  ['bench --compare', `${BANNER}{"benchmarks":[{"name":"µ","rows":[]}]}\n`, readResults],
  ['proof', `${BANNER}{"kills":[{"bug":"é"}]}\n`, (file) => readDocuments([file])],
  ['password', 'sécret\n', passwordIn],
  ['certificate', `${rootCertificates[0]}\n`, (file) => readCertificates(file).certificates[0].raw],
  ['private key', KEY, (file) => readPrivateKey(file).key.export(PKCS8)],
];

test('input files: every saved form gives the same result as plain UTF-8', async (t) => {
  const file = join(t.testdir(), 'input');
  for (const [name, text, read] of READERS) {
    writeFileSync(file, text);
    const expected = read(file);
    for (const [form, bytes] of savedForms(text)) {
      writeFileSync(file, bytes);
      t.same(read(file), expected, `${name}: ${form}`);
    }
  }
});

test('input files: a history in any format may have CR line endings', async (t) => {
  const json =
    '{"client":"a","op":"put","key":"k","value":"v","result":null,"call":0,"return":null}';
  const edn = (type: string): string => `{:process 0 :type :${type} :f :write :value 1}`;
  for (const lines of [
    [json, json],
    ['; a comment', edn('invoke'), edn('ok')],
    ['0 :invoke :write 1', '0 :ok :write 1', '0 :invoke :read nil'],
  ]) {
    t.same(parseHistory(lines.join('\r')), parseHistory(lines.join('\n')));
  }
});
