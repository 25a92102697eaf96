// The value at a `path` of a state pool's document. An object's keys lead further down, so that every part of a document
// can be reached, even if the whole is too large for one read.
import {counted, h, href, named, number, quiet, tokenPager} from './dom.js';
import {dataSection} from './load.js';
import {api, readFilledPage} from './request.js';
import {jsonBlock} from './value.js';

const KEYS = 100;

const pathParameters = (path) => path.map((key) => ['path', key]);
const addressOf = (pool, path, page = {}) => href('pool', pool, [...pathParameters(path), ...Object.entries(page)]);
// The quotes make an empty or blank key visible.
const labelOf = (pool, path) => (path.length === 0 ? pool : JSON.stringify(path.at(-1)));
const linkTo = (pool, path) => h('a', {class: 'mono verbatim', href: addressOf(pool, path)}, named(labelOf(pool, path)));

async function keyList(pool, path, token) {
  const read = (from) =>
    api('messaging/state_keys', [['pool', pool], ...pathParameters(path), ['page_size', KEYS], ['page_token', from]]);
  const {keys, next_page_token: next} = await readFilledPage(read, 'keys', token);
  const count = counted(keys.length, 'key', 'keys');
  return [
    h('h3', null, 'Keys'),
    h('ul', {class: 'entries'}, keys.sort().map((key) => h('li', null, linkTo(pool, [...path, key])))),
    tokenPager(token || next ? `${count} on this page. The pages are in no particular order.` : count, token, next,
      (page) => addressOf(pool, path, page)),
  ];
}

async function valueAndKeys(pool, path) {
  let value;
  try {
    value = await api('messaging/state', [['pool', pool], ...pathParameters(path)]);
  } catch (error) {
    // An object that is too large to read still has its keys. For any other bad request, listing them fails too.
    if (error.status !== 400) throw error;
    return [h('p', {class: 'warn'}, `Not shown: ${error.message}.`), await keyList(pool, path, '')];
  }
  if (value.json === '') return quiet(`Version ${number(value.version)} has no value at this path.`);
  return [
    quiet(`Version ${number(value.version)}`),
    jsonBlock(value.json, 'state'),
    value.json.startsWith('{') && await keyList(pool, path, ''),
  ];
}

export function statePool(place, user, pool, query) {
  const path = query.getAll('path');
  const token = query.get('page');
  const parents = path.map((key, depth) => linkTo(pool, path.slice(0, depth)));
  const titles = [h('a', {href: '#messaging'}, 'Messaging'), ...parents, labelOf(pool, path)];
  const read = () => (token ? keyList(pool, path, token) : valueAndKeys(pool, path));
  place.append(dataSection('document', titles, read));
}
