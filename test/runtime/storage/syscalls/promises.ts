/** Prints the lines that `sync-rules.ts` checks. Each is one system call, so the trace has it. */
import { writeSync } from 'node:fs';

let valueCount = 0;

export function newValue(): string {
  return `VALUE${String(++valueCount).padStart(4, '0')}`;
}

export function acknowledged(value: string, directory: string, replicaCount = 1): void {
  writeSync(1, `acknowledged ${value} ${replicaCount} ${directory}\n`);
}

export function released(): void {
  writeSync(1, 'released\n');
}

export function durable(path: string): void {
  writeSync(1, `durable ${path}\n`);
}
