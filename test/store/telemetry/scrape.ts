/** Reads the Prometheus text format. */

/** The values of the series of a metric whose labels contain all of `labels`. */
export function valuesIn(text: string, name: string, ...labels: string[]): number[] {
  const lines = text.split('\n').filter((line) => line.split(/[{ ]/)[0] === `conclave_${name}`);
  const matching = lines.filter((line) => labels.every((label) => line.includes(label)));
  return matching.map((line) => Number(line.split(' ').at(-1)));
}

export function sumIn(text: string, name: string, ...labels: string[]): number {
  return valuesIn(text, name, ...labels).reduce((sum, value) => sum + value, 0);
}
