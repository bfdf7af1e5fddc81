/** Reads the version of this package. */
import { readFileSync } from 'node:fs';

/** The version in package.json, two levels up from dist/src. */
export function packageVersion(): string {
  const manifest = readFileSync(new URL('../../../../package.json', import.meta.url), 'utf8');
  return (JSON.parse(manifest) as { version: string }).version;
}
