/**
 * The visualizer's replacement for `charts/elk.ts`. The HTML file contains ELK as compressed
 * data, which the first layout decompresses and runs. The content security policy lists the hash of
 * the decompressed script, so no other script can run this way.
 */
import type { ELK, ElkNode } from '../../charts/elk.js';
import { h } from './dom.js';

let engine: Promise<ELK> | undefined;

export async function runElk(graph: ElkNode): Promise<ElkNode> {
  engine ??= loadElk();
  return (await engine).layout(graph);
}

async function loadElk(): Promise<ELK> {
  const base64 = document.getElementById('elk')?.textContent ?? '';
  const compressed = new Blob([Uint8Array.from(atob(base64), (it) => it.charCodeAt(0))]);
  const stream = compressed.stream().pipeThrough(new DecompressionStream('gzip'));
  const script = h('script');
  script.textContent = await new Response(stream).text();
  // An inline script runs as soon as it is inserted. This one defines the global `ELK`.
  document.head.append(script);
  script.remove();
  return new (window as unknown as { readonly ELK: new () => ELK }).ELK();
}
