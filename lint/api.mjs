/**
 * Part of `npm run check`: compares the built typings of every entry point in package.json with
 * the report in `lint/conclave.api.md`, so that a change to the public API shows in a diff.
 * With `--update`, it rewrites the report. It needs a current build.
 *
 * It also fails for a class in the report that is neither exported nor marked as internal.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { posix, resolve } from 'node:path';
import { Extractor, ExtractorConfig } from '@microsoft/api-extractor';

const REPORT = 'lint/conclave.api.md';
const SCRATCH = 'dist/api';
/** Users cannot import these classes, but call their methods: on a store, and in a scenario. */
const PUBLIC_CLASSES = ['StoreHandle', 'Prng'];
const entry = resolve(SCRATCH, 'index.d.ts');

// API Extractor reads one entry point, so this module exports each of ours as a namespace. A type
// that several of them share then appears once.
const { exports } = JSON.parse(readFileSync('package.json', 'utf8'));
const namespaces = Object.entries(exports)
  .filter(([, it]) => it.types !== undefined)
  .map(([subpath, it]) => {
    const name = posix.join('conclave', subpath).replaceAll('/', '_');
    const module = posix.relative(SCRATCH, it.types).replace(/\.d\.ts$/, '.js');
    return `import * as ${name} from '${module}';\nexport { ${name} };\n`;
  });
mkdirSync(SCRATCH, { recursive: true });
writeFileSync(entry, namespaces.join(''));

const { compilerOptions } = JSON.parse(readFileSync('tsconfig.json', 'utf8'));
const config = ExtractorConfig.prepare({
  packageJsonFullPath: resolve('package.json'),
  configObject: {
    projectFolder: resolve('.'),
    mainEntryPointFilePath: entry,
    newlineKind: 'lf',
    compiler: { overrideTsconfig: { compilerOptions, files: [entry] }, skipLibCheck: true },
    apiReport: {
      enabled: true,
      reportFileName: 'conclave',
      reportFolder: resolve(SCRATCH),
      reportTempFolder: resolve(SCRATCH, 'temp'),
      // Users also depend on the types that they can reach but not import.
      includeForgottenExports: true,
    },
    messages: {
      extractorMessageReporting: { default: { logLevel: 'none' } },
      tsdocMessageReporting: { default: { logLevel: 'none' } },
    },
  },
});
const { succeeded } = Extractor.invoke(config, {
  localBuild: true,
  messageCallback: (message) => {
    message.handled = message.logLevel !== 'error';
  },
});
if (!succeeded) throw new Error('API Extractor cannot read the typings. Fix the errors above.');

// Drop the notes on doc comments, so that editing a comment does not change the report.
const report = readFileSync(`${SCRATCH}/conclave.api.md`, 'utf8')
  .replace(/ (@public|\(undocumented\))/g, '')
  .replace(/^ *\/\/\n/gm, '');
if (process.argv.includes('--update')) writeFileSync(REPORT, report);
else if (report !== readFileSync(REPORT, 'utf8').replaceAll('\r\n', '\n')) {
  console.error(
    `The public API differs from ${REPORT}. Run 'npm run api', review the diff, and commit it.`,
  );
  process.exitCode = 1;
}

const exported = report
  .match(/^declare namespace [^}]+/gm)
  .flatMap((it) => it.match(/(?<=^ {8})\w+/gm));
for (const [, name] of report.matchAll(/(?<!@internal.*\n)^(?:abstract )?class (\w+)/gm)) {
  if (exported.includes(name) || PUBLIC_CLASSES.includes(name)) continue;
  console.error(`Public types refer to the class ${name}. Export it, or mark it with @internal.`);
  process.exitCode = 1;
}
