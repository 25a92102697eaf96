// Builds and changes pages. Text goes in as text, never as markup, so no name, key or error can become a part of the page.

const SVG = 'http://www.w3.org/2000/svg';

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === undefined || value === null || value === false) continue;
    if (name.startsWith('on')) element[name] = value;
    else element.setAttribute(name, value === true ? '' : value);
  }
  element.append(...children.flat(Infinity).filter((child) => child !== undefined && child !== null && child !== false));
  return element;
}

// h('p', {class: 'bad'}, 'text', h('b', null, 'more'))
export const h = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);
export const svg = (tag, attributes, ...children) => fill(document.createElementNS(SVG, tag), attributes, children);

// The user or action.js sets these, so an update leaves them alone.
const KEPT = ['open', 'style', 'disabled'];
const idOf = (node) => node.dataset?.id;

// Makes `old` look like `next`, and touches only what differs: the focus, a selection, and what the user has opened or
// closed stay. An element with a `data-id` is never reused for another ID, so a click cannot hit what has replaced it.
function patch(old, next) {
  if (old.nodeType !== next.nodeType || old.nodeName !== next.nodeName) {
    old.replaceWith(next);
    return;
  }
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== next.data) old.data = next.data;
    return;
  }
  for (const {name} of [...old.attributes]) {
    if (!next.hasAttribute(name) && !KEPT.includes(name)) old.removeAttribute(name);
  }
  for (const {name, value} of next.attributes) {
    if (name !== 'open' && old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  old.onclick = next.onclick;
  const after = [...next.childNodes];
  const ids = new Set(after.map(idOf));
  const before = [...old.childNodes].filter((child) => ids.has(idOf(child)) || child.remove());
  let matched = 0;
  for (const child of after) {
    if (matched < before.length && idOf(before[matched]) === idOf(child)) patch(before[matched++], child);
    else old.insertBefore(child, before[matched] ?? null);
  }
  before.slice(matched).forEach((child) => child.remove());
}

// Shows these elements in a place that may show earlier ones already.
export function show(place, ...elements) {
  const next = place.cloneNode(false);
  next.append(...elements.flat(Infinity).filter(Boolean));
  patch(place, next);
}

// As `show`, but hides the place while `content` is a false value.
export function showOrHide(place, content) {
  place.hidden = !content;
  show(place, content);
}

// `id` may be null.
export const section = (id, title, ...content) => h('section', {id}, h('h2', null, title), content);

// A table of rows, each an array of cells. A heading that begins with # is that of numbers. On a narrow screen, each row
// of a table with many columns becomes a block with labels. If there are no rows, `whenEmpty` is said instead.
export function table(headings, rows, whenEmpty) {
  if (rows.length === 0 && whenEmpty) return quiet(whenEmpty);
  const names = headings.map((heading) => heading.replace('#', ''));
  const kind = (i) => headings[i].startsWith('#') && 'number';
  return h('div', {class: 'wide'}, h('table', {class: headings.length > 3 && 'stacks'},
    h('thead', null, h('tr', null, names.map((name, i) => h('th', {class: kind(i)}, name)))),
    h('tbody', null, rows.map((row) =>
      h('tr', null, row.map((content, i) => h('td', {class: kind(i), 'data-label': names[i] || null}, content)))))));
}

export const quiet = (...text) => h('p', {class: 'quiet'}, text);
// A name, with a mark for each space that could not be seen or counted: at its edges, beside another, or of an unusual kind.
export const named = (text) => text.split(/(^ +| +$| {2,}|[^\S ])/).map((part, i) =>
  (i % 2 === 0 ? part || null : [...part].map((space) => h('span', {class: 'space'}, space))));
export const mono = (text) => h('span', {class: 'mono'}, named(text));
export const code = (text) => h('code', null, named(text));
export const field = (id, attributes) => h('input', {id, autocomplete: 'off', spellcheck: 'false', ...attributes});
export const button = (text, attributes) => h('button', {type: 'button', ...attributes}, text);
export const unreachable = (nodes) => nodes.length > 0 && h('p', {class: 'bad'}, `Unreachable: ${nodes.join(', ')}`);
// Takes pairs of a name and a value.
export const figures = (...pairs) => h('dl', {class: 'figures'},
  pairs.filter(Boolean).map(([name, value]) => h('div', null, h('dt', null, name), h('dd', null, value))));

// The address of a page with its argument and its parameters, as console.js reads it.
export function href(page, argument, parameters = {}) {
  const query = String(new URLSearchParams(parameters));
  return `#${page}/${encodeURIComponent(argument)}${query && `?${query}`}`.replace(/%2F|%3A/g, decodeURIComponent);
}
export const link = (page, argument, text = argument) => h('a', {class: 'mono', href: href(page, argument)}, named(text));
// Takes the links to the pages above this one, and then its title.
export const heading = (...parts) => h('div', {class: 'heading'},
  parts.slice(0, -1).map((part) => [part, h('span', {'aria-hidden': 'true'}, '›')]), h('h2', {class: 'mono'}, named(parts.at(-1))));

// Instead of leaving the page, this form calls `submitted` with the button that was used.
export function form(attributes, submitted, ...content) {
  const onsubmit = (event) => {
    event.preventDefault();
    submitted(event.submitter);
  };
  return h('form', {...attributes, onsubmit}, content);
}

// A form that leads to another address. `address` makes that of the field's text and the button, or returns nothing.
export function searchForm(label, input, address, ...buttons) {
  const go = (submitter) => {
    const target = address(input.value, submitter);
    if (target) location.hash = target;
  };
  return form({role: 'search', class: 'filter'}, go, h('label', null, label, input), buttons);
}
export const submit = (text, attributes) => h('button', {type: 'submit', ...attributes}, text);

// The line below a page of rows. `targets` maps the text of each link to its address, or to a false value for no link.
export const pager = (summary, targets) => h('p', {class: 'bar pager'}, h('span', {class: 'quiet'}, summary),
  Object.entries(targets).map(([text, address]) => Boolean(address) && h('a', {href: address}, text)));
// For a listing that is read with page tokens. `addressOf` takes the parameters that select a page.
export const tokenPager = (summary, token, next, addressOf) =>
  pager(summary, {'First page': token && addressOf({}), 'Next page': next && addressOf({page: next})});

// A line for the outcome of an action, which `tell` fills.
export const statusLine = (id) => h('p', {class: 'answer', id, role: 'status'});
export function tell(line, text, kind = '', ...more) {
  line.className = `answer ${kind}`;
  line.replaceChildren(text, ...more);
}

// Resolves with the value with which the dialog is closed.
export function showDialog(attributes, ...content) {
  const dialog = h('dialog', attributes, content);
  document.body.append(dialog);
  dialog.showModal();
  return new Promise((resolve) => dialog.addEventListener('close', () => {
    dialog.remove();
    resolve(dialog.returnValue);
  }));
}

// The node sends 64-bit integers as text, and they keep all their digits.
export const number = (value) => (/^-?\d+$/.test(value) ? BigInt(value) : Math.round(Number(value))).toLocaleString('en');
// A count that should be zero. `kind` is its class if it is not.
export const alarming = (count, kind) => h('span', {class: Number(count) > 0 ? kind : 'quiet'}, number(count));
export const millis = (ms) => (ms === 0 ? '–' : `${ms < 10 ? ms.toFixed(2) : Math.round(ms)} ms`);
export const counted = (count, one, many) => `${number(count)} ${Number(count) === 1 ? one : many}`;

function scaled(count, base, units) {
  let size = Number(count);
  let unit = 0;
  for (; size >= base && unit < units.length - 1; ++unit) size /= base;
  return `${unit === 0 ? size : size.toFixed(1)} ${units[unit]}`;
}

export const bytes = (count) => scaled(count, 1000, ['bytes', 'kB', 'MB', 'GB', 'TB']);
// A size that is unknown, or does not apply, arrives as 0.
export const bytesOrDash = (count) => (Number(count) > 0 ? bytes(count) : '–');
const binaryBytes = (count) => scaled(count, 1024, ['bytes', 'KiB', 'MiB', 'GiB', 'TiB']);

// Whether a configured limit is a round number in units such as MiB.
export const isBinary = (limit) => limit > 0 && (limit % 2 ** 20 === 0 || (limit % 1024 === 0 && limit % 1000 !== 0));
// Formats a configured limit, or an amount beside it, in the kind of unit in which the limit is a round number. So a
// user who has set 512MiB reads 512 MiB, and one who has set 2GB reads 2 GB.
export const bytesInUnitsOf = (limit, count = limit) => (isBinary(limit) ? binaryBytes(count) : bytes(count));

// Takes seconds, or the text that a protobuf Duration is in JSON: "12.5s".
export function span(time) {
  const seconds = Math.floor(typeof time === 'string' ? parseFloat(time) : time);
  if (!(seconds >= 0)) return '';
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ${seconds % 60} s`;
  if (seconds < 86400) return `${Math.floor(seconds / 3600)} h ${Math.floor(seconds / 60) % 60} min`;
  return `${Math.floor(seconds / 86400)} d ${Math.floor(seconds / 3600) % 24} h`;
}

export const clock = (time) => new Date(time).toLocaleTimeString('en-GB', {hour12: false});
export const dateTime = (ms) => h('time', null, new Date(Number(ms)).toLocaleString('sv'));

const UNITS = {d: 86_400_000, h: 3_600_000, min: 60_000, s: 1000, ms: 1};
// Takes milliseconds, and rounds nothing off.
export const period = (ms) => Object.entries(UNITS).map(([unit, size], i, all) => `${Math.floor((ms % (all[i - 1]?.[1] ?? Infinity)) / size)} ${unit}`)
  .filter((part) => !part.startsWith('0')).join(' ') || '0 s';
// The milliseconds of a time as the CLI takes it, such as 1h30m.
export const parsePeriod = (text) => [...text.matchAll(/(\d+)([a-z]+)/g)].reduce((ms, [, count, unit]) => ms + count * (UNITS[unit] ?? UNITS.min), 0);
