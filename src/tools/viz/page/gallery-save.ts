/** Saves the chart, as it is drawn now, to an SVG or PNG file in the light theme. */
import { button, h } from './dom.js';

const PNG_SCALE = 2;
/** Safari refuses a canvas with more pixels. */
const PIXELS_MAX = 16e6;

export function saveButtons(holder: HTMLElement, name: string): HTMLElement[] {
  return ['SVG', 'PNG'].map((format) => {
    const save = async (): Promise<void> => {
      const drawn = holder.querySelector('svg');
      if (drawn === null) return;
      const svg = drawn.cloneNode(true) as SVGSVGElement;
      svg.removeAttribute('style');
      const text = new XMLSerializer().serializeToString(svg);
      const blob =
        format === 'SVG' ? new Blob([text], { type: 'image/svg+xml' }) : await pngOf(text);
      const href = URL.createObjectURL(blob);
      h('a', { href, download: `${name}.${format.toLowerCase()}` }).click();
      setTimeout(() => URL.revokeObjectURL(href), 10_000);
    };
    return button(`save ${format}`, () => void save());
  });
}

async function pngOf(svg: string): Promise<Blob> {
  const image = h('img', { src: `data:image/svg+xml,${encodeURIComponent(svg)}` });
  await image.decode();
  const scale = Math.min(PNG_SCALE, Math.sqrt(PIXELS_MAX / (image.width * image.height)));
  const canvas = new OffscreenCanvas(scale * image.width, scale * image.height);
  canvas.getContext('2d')?.drawImage(image, 0, 0, canvas.width, canvas.height);
  return await canvas.convertToBlob();
}
