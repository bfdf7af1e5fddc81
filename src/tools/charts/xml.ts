/** XML cannot hold these characters, even as references. */
const FORBIDDEN = /(?![\t\n\r])\p{Cc}|\p{Cs}/gu;

/** Escapes text for use in XML content and attribute values. */
export function escapeXml(text: string): string {
  return text
    .replaceAll(FORBIDDEN, '\ufffd')
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('"', '&quot;');
}
