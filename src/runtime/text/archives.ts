/** Recognizes archives and the compressed formats that cannot be read. It runs in browsers too. */

/** A compressed file may contain another one, up to this depth. */
export const COMPRESSION_LAYERS_MAX = 4;

/** Compression formats by their first bytes in hexadecimal, with the command to decompress each. */
const COMPRESSED: readonly (readonly [RegExp, format: string, command: string])[] = [
  [/^1f8b/, 'gzip, in too many layers', 'gunzip'],
  [/^(28b52ffd|5.2a4d18)/, 'zstd, in too many layers', 'zstd -d'],
  [/^425a683[1-9](314159265359|177245385090)/, 'bzip2', 'bunzip2'],
  [/^fd377a585a00/, 'xz', 'unxz'],
  [/^(04224d18|02214c18)/, 'lz4', 'unlz4'],
  [/^4c5a495001/, 'lzip', 'lzip -d'],
  [/^894c5a4f000d0a1a0a/, 'lzop', 'lzop -d'],
  [/^1f9d/, 'compress', 'uncompress'],
  [/^377abcaf271c/, '7-Zip', '7z x'],
  [/^504b0(304|506)/, 'ZIP, as .docx and .xlsx files are', 'unzip, or export it as text'],
];

const MAGIC_BYTES_MAX = 14;

/** Formats that mix text with binary headers, by the offset and the hexadecimal signature. */
const CONTAINERS: readonly (readonly [offset: number, RegExp, description: string])[] = [
  [257, /^7573746172(00|202000)/, 'a tar archive: extract it with tar -xf'],
  [0, /^5041523115/, 'a Parquet file: export it as text'],
  // Hive's text files separate fields with the byte 01, so a small count or `avro.` must follow.
  [0, /^4f626a01(0[2-8]|(..){2,5}6176726f2e)/, 'an Avro file: export it as text'],
  [0, /^53455106/, 'a Hadoop SequenceFile: export it with hadoop fs -text'],
];

/**
 * Throws if the file that starts with `head` is an archive or is still compressed. The message is
 * worded to follow the file name.
 */
export function refuseArchive(head: Uint8Array): void {
  const magic = magicAt(head, 0);
  const [, format, command] = COMPRESSED.find(([pattern]) => pattern.test(magic)) ?? [];
  if (format !== undefined) {
    throw new Error(`it is compressed with ${format}: decompress it with ${command}`);
  }
  const container = CONTAINERS.find(([offset, pattern]) => pattern.test(magicAt(head, offset)));
  if (container !== undefined) throw new Error(`it is ${container[2]}`);
}

function magicAt(head: Uint8Array, offset: number): string {
  return head.subarray(offset, offset + MAGIC_BYTES_MAX).toHex();
}
