/** Measures text without a layout of the document. */
let context: CanvasRenderingContext2D | undefined;
let family: string | undefined;

/** Returns the width of the text in the page's bold font, which is the widest that labels use. */
export function textWidth(text: string, pixels = 12): number {
  context ??= document.createElement('canvas').getContext('2d') as CanvasRenderingContext2D;
  family ??= getComputedStyle(document.body).fontFamily;
  context.font = `700 ${pixels}px ${family}`;
  return context.measureText(text).width;
}
