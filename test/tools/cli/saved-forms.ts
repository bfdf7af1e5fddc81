/** The forms in which editors and shells save a text file. */
import { gzipSync } from 'node:zlib';

export function savedForms(text: string): [name: string, bytes: Buffer][] {
  const windows = `\ufeff${text.replaceAll('\n', '\r\n')}`;
  return [
    ['UTF-8 with a byte order mark', Buffer.from(windows)],
    ['UTF-16LE', Buffer.from(windows, 'utf16le')],
    ['UTF-16BE', Buffer.from(windows, 'utf16le').swap16()],
    ['CR line endings', Buffer.from(text.replaceAll('\n', '\r'))],
    ['gzip', gzipSync(text)],
  ];
}
