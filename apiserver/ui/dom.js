// DOM helpers and a virtual list, for page.js and detail.js. Users' text goes only into text nodes and attributes.
// No code of the web UI parses text as HTML.

/**
 * @import {Row} from './kinds.js'
 * @typedef {Node | string | false | null | undefined | unknown[]} Child
 * @typedef {{name: string, title: string, text?(row: Row, now: number): string, draw?(row: Row): Node | string, by(row: Row): string | number}} Column
 */

/**
 * @template {keyof HTMLElementTagNameMap} Name
 * @param {Name} name
 * @param {Record<string, any> | null} [attributes]
 * @param {...Child} children
 */
export function h(name, attributes, ...children) {
  const element = document.createElement(name);
  for (const [key, value] of Object.entries(attributes ?? {})) {
    if (key.startsWith('on')) element.addEventListener(key.slice(2), value);
    else if (value !== undefined && value !== null && value !== false) element.setAttribute(key, value === true ? '' : value);
  }
  const shown = children.flat(Infinity).filter(child => child !== null && child !== undefined && child !== false);
  element.append(.../** @type {(Node | string)[]} */ (shown));
  return element;
}

/**
 * @param {Element} element
 * @param {string} text
 */
export const set = (element, text) => {
  if (element.textContent !== text) element.textContent = text;
};

/**
 * @param {number} since
 * @param {number} now
 */
export function age(since, now = Date.now()) {
  const s = Math.max(0, Math.round((now - since) / 1000));
  if (!since) return '';
  if (s < 120) return `${s}s`;
  if (s < 7200) return `${Math.floor(s / 60)}m`;
  if (s < 172800) return `${Math.floor(s / 3600)}h`;
  return `${Math.floor(s / 86400)}d`;
}

/** @param {number} n */
export function bytes(n) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let i = 0;
  for (; n >= 1024 && i < units.length - 1; i++) n /= 1024;
  return `${n >= 100 || i === 0 ? Math.round(n) : n.toFixed(1)} ${units[i]}`;
}

/**
 * @param {number} used
 * @param {number} of
 * @param {string} text
 */
export function meter(used, of, text) {
  const share = of > 0 ? Math.min(1, used / of) : 0;
  const bar = h('i', { class: share > 0.9 ? 'full' : '' });
  bar.style.width = `${(share * 100).toFixed(1)}%`;
  return h('span', { class: 'meter', title: `${Math.round(share * 100)} %` }, h('b', null, bar), text);
}

// Rows of one height, scrolled with the page. A column's `by` returns the value to sort by.
export class Rows {
  /** @param {{columns: Column[], link(row: Row): string, shape: string, sort?: string, down?: boolean, empty?: string}} options */
  constructor({ columns, link, shape, sort = 'name', down = false, empty = 'No items.' }) {
    this.columns = columns;
    this.link = link;
    this.sort = sort;
    this.down = down;
    this.empty = empty;
    /** @type {Row[]} */
    this.rows = [];
    this.drawn = new Map();
    this.heads = columns.map(column => h('button', { type: 'button', class: `c-${column.name}`, onclick: () => this.sortBy(column) }, column.title));
    this.body = h('div', { class: 'rows-body' });
    this.none = h('p', { class: 'empty', hidden: true });
    this.element = h('section', { class: `rows ${shape}` }, h('div', { class: 'row head' }, this.heads), this.body, this.none);
    this.redraw = () => this.draw();
    this.showOrder();
  }

  attach() {
    addEventListener('scroll', this.redraw, { passive: true });
    addEventListener('resize', this.redraw);
  }
  detach() {
    removeEventListener('scroll', this.redraw);
    removeEventListener('resize', this.redraw);
  }

  /** @param {Column} column */
  sortBy(column) {
    this.down = this.sort === column.name && !this.down;
    this.sort = column.name;
    this.showOrder();
    this.show(this.rows);
  }
  showOrder() {
    this.columns.forEach((column, i) => this.heads[i].setAttribute('aria-sort', column.name !== this.sort ? 'none' : this.down ? 'descending' : 'ascending'));
  }

  /**
   * @param {Row[]} rows
   * @param {string} note
   */
  show(rows, note = '') {
    const by = this.columns.find(column => column.name === this.sort)?.by ?? (row => row.key);
    const sign = this.down ? -1 : 1;
    /** @type {[string | number, Row][]} */
    const keyed = rows.map(row => [by(row), row]);
    keyed.sort(([a, x], [b, y]) => (a < b ? -sign : a > b ? sign : x.key < y.key ? -1 : x.key > y.key ? 1 : 0));
    this.rows = keyed.map(pair => pair[1]);
    this.none.hidden = this.rows.length > 0;
    set(this.none, note || this.empty);
    this.draw();
  }

  draw() {
    const height = parseFloat(getComputedStyle(this.element).getPropertyValue('--row'));
    const top = this.body.getBoundingClientRect().top,
      now = Date.now(),
      left = new Set(this.drawn.keys());
    this.body.style.height = `${this.rows.length * height}px`;
    const first = Math.max(0, Math.floor(-top / height) - 8);
    const last = Math.min(this.rows.length, Math.ceil((innerHeight - top) / height) + 8);
    for (let i = first; i < last; i++) {
      const row = this.rows[i];
      let element = this.drawn.get(row.key);
      if (!element) {
        element = h(
          'a',
          { class: 'row' },
          this.columns.map(column => h('span', { class: `c-${column.name}` })),
        );
        this.drawn.set(row.key, element);
        this.body.append(element);
      }
      left.delete(row.key);
      element.style.top = `${i * height}px`;
      this.fill(element, row, now);
    }
    for (const key of left) {
      this.drawn.get(key).remove();
      this.drawn.delete(key);
    }
  }

  /**
   * @param {HTMLAnchorElement & {row?: Row}} element
   * @param {Row} row
   * @param {number} now
   */
  fill(element, row, now) {
    const href = this.link(row);
    if (element.getAttribute('href') !== href) element.href = href;
    element.toggleAttribute('data-open', href === location.hash);
    this.columns.forEach((column, i) => {
      const cell = /** @type {HTMLElement} */ (element.children[i]);
      if (column.draw) {
        if (element.row !== row) cell.replaceChildren(column.draw(row));
        return;
      }
      const text = column.text(row, now);
      if (cell.textContent === text) return;
      cell.textContent = text;
      cell.title = text;
    });
    if (element.row !== row) element.dataset.level = row.level ?? '';
    element.row = row;
  }
}
