/**
 * Runs `conclave proof`: reads earlier results, measures the missing parts and writes the report.
 */
import { writeFileSync } from 'node:fs';
import { ConclaveError, messageOf } from '../../support/errors.js';
import type { ExitCode } from '../command.js';
import type { ProofInvocation } from '../commands/proof.js';
import { plural } from '../quantities.js';
import { readDocuments } from './documents.js';
import type { Evidence } from './evidence.js';
import { Measurement } from './measurement.js';
import { originOf } from './origin.js';
import { proofPage } from './page.js';

export async function runProof(invocation: ProofInvocation): Promise<ExitCode> {
  const { operands, values, output } = invocation;
  const { out } = values;
  const found = readDocuments(operands);
  const measurement = new Measurement(invocation);
  const evidence: Evidence = {
    origin: originOf(),
    runs: found.runs ?? (await measurement.runs()),
    zoo: found.zoo ?? (await measurement.zoo()),
    coverage: found.coverage ?? (await measurement.coverage()),
    mutants: found.mutants ?? null,
  };
  output.close();
  const page = proofPage(evidence);
  if (out !== undefined) write(out, page);
  output.report(evidence);
  if (out === undefined) output.print(page.trimEnd());
  const { failures } = evidence.runs;
  const survivors = evidence.zoo.filter(({ seed }) => seed === null);
  const bugs = `${survivors.length} of ${plural(evidence.zoo.length, 'injected bug')} not caught`;
  output.note(`${plural(failures.length, 'failure')}; ${bugs}`);
  return failures.length === 0 && survivors.length === 0 ? 0 : 1;
}

function write(file: string, page: string): void {
  try {
    writeFileSync(file, page);
  } catch (cause) {
    const message = `cannot write the report '${file}': ${messageOf(cause)}`;
    throw new ConclaveError('OUTPUT', message, { cause });
  }
}
