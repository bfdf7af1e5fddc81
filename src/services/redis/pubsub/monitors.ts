/** Streams every command that this server receives to the monitoring clients. */
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';
import type { ClientState, ConnectedClient } from '../clients/client-state.js';
import type { Argv } from '../store/request.js';

const ESCAPED: Readonly<Record<string, string>> = {
  ...{ '\\': '\\\\', '"': '\\"', '\n': '\\n', '\r': '\\r', '\t': '\\t', '\x07': '\\a' },
  '\b': '\\b',
};

export class Monitors extends Set<Pick<ConnectedClient, 'push'>> {
  show({ address, database }: ClientState, argv: Argv, unixMs: number): void {
    const words = argv.map((word) => quoted(stringOf(word))).join(' ');
    const time = `${Math.floor(unixMs / 1000)}.${String(unixMs % 1000).padStart(3, '0')}000`;
    const line = bytesOf(`+${time} [${database} ${address}] ${words}\r\n`);
    for (const client of this) client.push(line);
  }
}

function quoted(text: string): string {
  const shown = text.replace(/[^ !#-[\]-~]/g, (character) => {
    const code = character.charCodeAt(0).toString(16).padStart(2, '0');
    return ESCAPED[character] ?? `\\x${code}`;
  });
  return `"${shown}"`;
}
