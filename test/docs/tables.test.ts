import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { ERROR_CODES } from '../../src/runtime/support/errors.js';
import { EVENTS } from '../../src/store/telemetry/events.js';
import { METRICS } from '../../src/store/telemetry/metrics.js';
import { COMMANDS } from '../../src/tools/cli/commands.js';
import { serveOptions } from '../../src/tools/cli/serve-options.js';
import { DOCUMENTS, ROOT, unpadded } from './documents.js';
import { OPTION_TABLES } from './option-tables.js';
import { commandTable, table, withTables } from './tables.js';

/** The generated tables, by the name in their marker. */
const MADE: Readonly<Record<string, () => string>> = {
  ...OPTION_TABLES,
  commands: () => {
    const rows = COMMANDS.map(({ name, summary }) => [`\`${name}\``, summary]);
    return table(['command', 'purpose'], rows);
  },
  'conclave serve': () => commandTable(serveOptions),
  errors: () => {
    const rows = Object.entries(ERROR_CODES).map(([code, when]) => [`\`${code}\``, when]);
    return table(['code', 'when'], rows);
  },
  'log events': () => {
    const rows = Object.entries(EVENTS).map(([name, text]) => [`\`${name}\``, text]);
    return table(['event', 'meaning'], rows);
  },
  metrics: () => {
    const rows = Object.entries(METRICS).map(([name, [type, labels, help]]) => {
      return [`\`conclave_${name}\``, type, labels.replaceAll(' ', ', '), help];
    });
    return table(['metric', 'type', 'labels', 'meaning'], rows);
  },
};

test('documents: each table that is made from the code is up to date', (t) => {
  const missing = new Set(Object.keys(MADE));
  for (const document of DOCUMENTS) {
    const path = join(ROOT, document);
    const text = readFileSync(path, 'utf8');
    const expected = withTables(text, (name) => {
      t.ok(missing.delete(name), `${document}: the table '${name}' exists, and appears once`);
      return MADE[name]?.();
    });
    if (process.env['UPDATE'] === '1') writeFileSync(path, expected);
    else
      t.equal(
        unpadded(text),
        unpadded(expected),
        `${document}: UPDATE=1 node dist/test/docs/tables.test.js`,
      );
  }
  t.same([...missing], [], 'no table is missing');
  t.end();
});
