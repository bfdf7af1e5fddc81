/**
 * A minimal fake DOM for running the script of the history report and inspecting its output. Sizes
 * are fixed, and `fire` dispatches events.
 */
type Listener = (event: Record<string, unknown>) => void;

export class FakeElement {
  readonly attributes = new Map<string, string>();
  children: FakeElement[] = [];
  ownText = '';
  className = '';
  checked = false;
  disabled = false;
  hidden = false;
  scrollTop = 0;
  readonly offsetTop = 0;
  readonly clientHeight = 200;
  readonly clientWidth = 1200;
  onclick: Listener | null = null;
  onchange: Listener | null = null;
  readonly classList = { toggle: () => false };
  readonly #listeners = new Map<string, Listener[]>();

  get textContent(): string {
    return this.ownText + this.children.map((child) => child.textContent).join(' ');
  }

  set textContent(text: string) {
    this.ownText = text;
  }

  get dataset(): { readonly op: string | undefined } {
    return { op: this.attributes.get('data-op') };
  }

  get lastElementChild(): FakeElement | undefined {
    return this.children.at(-1);
  }

  setAttribute(name: string, value: unknown): void {
    this.attributes.set(name, String(value));
  }

  append(...added: (FakeElement | string)[]): void {
    for (const item of added) {
      if (item instanceof FakeElement) this.children.push(item);
      else this.ownText += item;
    }
  }

  replaceChildren(...children: FakeElement[]): void {
    this.children = [];
    this.append(...children);
  }

  /** Knows `.class` and `[data-op="n"]`, which is all that is asked. */
  querySelector(selector: string): FakeElement | null {
    const op = /^\[data-op="(\d+)"\]$/.exec(selector)?.[1];
    const isWanted = (element: FakeElement) =>
      op === undefined
        ? element.classes.includes(selector.slice(1))
        : element.attributes.get('data-op') === op;
    return this.all().find(isWanted) ?? null;
  }

  closest(selector: string): FakeElement | null {
    const names = selector.split(', ').map((name) => name.slice(1));
    return names.some((name) => this.classes.includes(name)) ? this : null;
  }

  contains(): boolean {
    return false;
  }

  focus(): void {}

  getBoundingClientRect() {
    return { left: 0, width: this.clientWidth };
  }

  addEventListener(type: string, listener: Listener): void {
    this.#listeners.set(type, [...(this.#listeners.get(type) ?? []), listener]);
  }

  fire(type: string, event: Record<string, unknown> = {}): void {
    for (const listener of this.#listeners.get(type) ?? []) {
      listener({ target: this, preventDefault: () => {}, ...event });
    }
  }

  get classes(): string[] {
    return `${this.className} ${this.attributes.get('class') ?? ''}`.split(' ');
  }

  all(): FakeElement[] {
    return this.children.flatMap((child) => [child, ...child.all()]);
  }
}

export class FakeDocument extends FakeElement {
  readonly #byId = new Map<string, FakeElement>();

  getElementById(id: string): FakeElement {
    const element = this.#byId.get(id) ?? new FakeElement();
    this.#byId.set(id, element);
    return element;
  }

  createElement(): FakeElement {
    return new FakeElement();
  }

  createElementNS(): FakeElement {
    return new FakeElement();
  }

  /** The globals of the page's script. */
  globals(): Record<string, unknown> {
    const Option = class extends FakeElement {
      constructor(text: string) {
        super();
        this.ownText = text;
      }
    };
    const window = Object.assign(new FakeElement(), { innerWidth: 1200 });
    return { document: this, window, Option, HTMLSelectElement: Option };
  }
}
