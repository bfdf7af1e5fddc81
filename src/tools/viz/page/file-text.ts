/** Reads a file that the user has chosen, in the encoding of its byte order mark or in UTF-8. */
import { getBOMEncoding } from '@exodus/bytes/encoding-browser.js';
import { COMPRESSION_LAYERS_MAX, refuseArchive } from '../../../runtime/text/archives.js';
import { withLineFeeds } from '../../../runtime/text/line-endings.js';

const MEBIBYTES_MAX = 64;

/** Rejects with a reason that is worded to follow the file name. */
export async function readFileText(file: Blob): Promise<string> {
  let bytes = await readAll(file.stream());
  for (let layers = 0; layers < COMPRESSION_LAYERS_MAX; layers++) {
    const isGzip = bytes[0] === 0x1f && bytes[1] === 0x8b;
    if (!isGzip) break;
    bytes = await readAll(new Blob([bytes]).stream().pipeThrough(new DecompressionStream('gzip')));
  }
  refuseArchive(bytes);
  const encoding = getBOMEncoding(bytes) ?? 'utf-8';
  try {
    return withLineFeeds(new TextDecoder(encoding, { fatal: true }).decode(bytes));
  } catch (cause) {
    throw new Error(`it is not valid ${encoding}: save it as UTF-8`, { cause });
  }
}

async function readAll(stream: ReadableStream<BufferSource>): Promise<Uint8Array<ArrayBuffer>> {
  const reader = stream.getReader();
  const chunks: BufferSource[] = [];
  let size = 0;
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    chunks.push(next.value);
    size += next.value.byteLength;
    if (size > MEBIBYTES_MAX * 2 ** 20) {
      throw new Error(`it is too large: the limit is ${MEBIBYTES_MAX} MiB`);
    }
  }
  return new Uint8Array(await new Blob(chunks).arrayBuffer());
}
