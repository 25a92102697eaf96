// Browses the keys as folders. The page's argument is the prefix that is shown, and its parameter `key` is the key
// that is open. Both have the escapes of bytes.js.
import {escaped, escapedBase64, fromBase64, inUrl, unescaped} from './bytes.js';
import {button, counted, field, h, href, link, named, quiet, searchForm, section, span, submit} from './dom.js';
import {keyPane} from './key_pane.js';
import {liveSwitch} from './live_switch.js';
import {STORED_PACE, loader} from './load.js';
import {ask} from './request.js';
import {isGrantOfName} from './session.js';

const DELIMITERS = [['/:', '/ and :'], ['/', '/'], [':', ':'], ['', 'none']];

// Reads `pages` pages of a folder. Each item has its `key`, and an `id` that sorts as the key's bytes do.
async function readFolder(prefix, delimiters, pages) {
  const items = [];
  const add = (key, more) => items.push({key, id: inUrl(key), ...more});
  let token = '';
  do {
    const page = await ask(`/api/v1/folders?prefix=${inUrl(prefix)}&${new URLSearchParams({delimiters, page_token: token})}`);
    for (const folder of page.folders) add(fromBase64(folder), {folder: true});
    for (const entry of page.entries) add(fromBase64(entry.key), {ttl: Number(entry.ttl_ms), leased: entry.lease !== '0'});
    token = page.next_page_token;
  } while (token && --pages > 0);
  return {prefix, delimiters, items: items.sort((a, b) => (a.id < b.id ? -1 : 1)), more: token !== ''};
}

// The length of each folder on the way to `key`.
const folderEnds = (key, delimiters) => [...key].flatMap((byte, i) => (delimiters.includes(String.fromCharCode(byte)) ? [i + 1] : []));

function path({prefix, delimiters}) {
  const ends = folderEnds(prefix, delimiters);
  return [h('a', {href: '#keys'}, 'All keys'), ends.map((end, i) =>
    [h('span', {'aria-hidden': 'true'}, '›'), link('keys', escaped(prefix.subarray(0, end)), escaped(prefix.subarray(ends[i - 1] ?? 0, end)))])];
}

function countOf({prefix, items, more}) {
  if (items.length === 0) return prefix.length > 0 ? 'No keys match this prefix.' : 'No keys yet.';
  const folders = items.filter(({folder}) => folder).length;
  return [folders > 0 && counted(folders, 'folder', 'folders'), folders < items.length && counted(items.length - folders, 'key', 'keys')]
    .filter(Boolean).join(' and ') + (more ? ' shown, more available' : '');
}

// The grant of a name, such as "app", does not allow listing "app", which would include "apple".
function folderOfGrant(base64) {
  const text = escapedBase64(base64);
  return isGrantOfName(atob(base64)) ? `${text}/` : text.replace(/\*$/, '');
}

function bytesOrNull(text) {
  try {
    return unescaped(text);
  } catch {
    return null;
  }
}

export function keys(place, {permissions}) {
  // A user who may not list all keys starts at a prefix that is granted.
  const granted = permissions.admin || permissions.read.includes(btoa('*')) ? [] : permissions.read.map(folderOfGrant);
  const prefix = field('prefix');
  const delimiters = h('select', {id: 'delimiters', onchange: () => start(wanted)}, DELIMITERS.map(([value, text]) => h('option', {value}, text)));
  const pane = keyPane(putInAddress);
  let wanted = '';  // the prefix, with escapes
  let pages = 1;
  const list = loader(STORED_PACE, async () => readFolder(unescaped(wanted), delimiters.value, pages), draw);
  const live = liveSwitch({change: onChange, reload: list.refreshSoon});

  const search = (text) => (location.hash === href('keys', text) ? start(text) : href('keys', text));
  place.append(section(null, 'Keys',
    searchForm('Key prefix', prefix, search, h('label', {class: 'narrow'}, 'Folders end at', delimiters), submit('Search', {class: 'main'}),
      button('New key', {id: 'new', onclick: () => pane.create(bytesOrNull(wanted) ?? new Uint8Array())})),
    granted.length > 0 && h('p', {class: 'quiet', id: 'granted'}, 'You may read the keys that begin with ',
      granted.map((each, i) => [i > 0 && ', ', link('keys', each)])),
    list.element, live.element), pane.element);

  // Setting location.hash would reload the folder, and scroll away from the key that was clicked.
  let addressedKey = null;
  function putInAddress(key) {
    if (key === addressedKey || !place.isConnected) return;
    addressedKey = key;
    history.pushState(null, '', href('keys', wanted, key ? {key} : {}));
  }

  function entryOf({id, key, folder, ttl, leased}, from) {
    const name = escaped(key.subarray(key.length > from ? from : 0));
    if (folder) return h('li', {class: 'folder', 'data-id': id}, link('keys', escaped(key), name));
    return h('li', {'data-id': id}, button(named(name), {class: 'link mono', title: escaped(key), onclick: () => pane.open(key)}),
      (leased || ttl > 0) && h('small', {class: 'quiet'}, leased ? 'leased' : `TTL ${span(ttl / 1000)}`));
  }

  function draw(folder) {
    live.follow(folder?.prefix ?? null);
    if (!folder) return false;
    const from = folderEnds(folder.prefix, folder.delimiters).at(-1) ?? 0;
    return [h('nav', {class: 'heading', id: 'path', 'aria-label': 'Folders'}, path(folder)),
      h('ul', {class: 'entries', id: 'found'}, folder.items.map((item) => entryOf(item, from))), quiet(countOf(folder)),
      folder.more && button('Load more', {class: 'more', onclick: loadMore})];
  }

  function loadMore() {
    ++pages;
    list.refresh();
  }

  function start(text) {
    [prefix.value, wanted, pages] = [text, text, 1];
    list.restart();
  }

  function onChange(event) {
    pane.noteChange(fromBase64(event.key), event);
    list.refreshSoon();
  }

  return (topic, argument, query) => {
    if (topic !== undefined) return;
    start(argument || (granted[0] ?? ''));
    const key = query.get('key') ? bytesOrNull(query.get('key')) : null;
    addressedKey = key && escaped(key);
    pane.followAddress(key);
  };
}
