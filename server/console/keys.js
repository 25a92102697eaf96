// Browses the keys as folders. The page's argument is the prefix that is shown, and its parameter `key` is the key
// that is open. Both have the escapes of bytes.js.
import {escaped, fromBase64, inUrl, unescaped} from './bytes.js';
import {ask, button, counted, h, href, link, quiet, show, span, statusLine, tell} from './dom.js';
import {keyEditor} from './key_editor.js';
import {liveSwitch} from './live_switch.js';
import {isGrantOfName} from './session.js';

const REFRESH = 400;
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
  const text = escaped(fromBase64(base64));
  return isGrantOfName(atob(base64)) ? `${text}/` : text.replace(/\*$/, '');
}

export function keys(place, {permissions}) {
  // A user who may not list all keys starts at a prefix that is granted.
  const granted = permissions.admin || permissions.read.includes(btoa('*')) ? [] : permissions.read.map(folderOfGrant);
  const prefix = h('input', {id: 'prefix', name: 'prefix', autocomplete: 'off', spellcheck: 'false'});
  const delimiters = h('select', {id: 'delimiters'}, DELIMITERS.map(([value, text]) => h('option', {value}, text)));
  const says = statusLine('listed');
  const crumbs = h('nav', {class: 'heading', id: 'path', 'aria-label': 'Folders'});
  const entries = h('ul', {class: 'entries', id: 'found'});
  const count = quiet();
  const more = button('Load more', {class: 'more', hidden: true});
  const editor = keyEditor(says, () => list(), putInAddress);
  const live = liveSwitch({change: onChange, reload: refreshSoon});

  let wanted = new Uint8Array();
  let pages = 1;
  let shown = null;
  let addressedKey = null;  // with escapes
  const search = (event) => {
    event.preventDefault();
    if (location.hash === href('keys', prefix.value)) start(prefix.value);
    else location.hash = href('keys', prefix.value);
  };
  place.append(h('section', null, h('h2', null, 'Keys'),
    h('form', {role: 'search', onsubmit: search},
      h('label', null, 'Key prefix', prefix), h('label', {class: 'narrow'}, 'Folders end at', delimiters),
      h('button', {type: 'submit', class: 'main'}, 'Search'), button('New key', {id: 'new', onclick: () => editor.create(wanted)})),
    granted.length > 0 && h('p', {class: 'quiet', id: 'granted'}, 'You may read the keys that begin with ',
      granted.map((each, i) => [i > 0 && ', ', link('keys', each)])),
    says, crumbs, entries, count, more, live.element), editor.element);

  // Setting location.hash would reload the folder, and scroll away from the key that was clicked.
  function putInAddress(key) {
    const text = key && escaped(key);
    if (text === addressedKey || !place.isConnected) return;
    addressedKey = text;
    history.pushState(null, '', href('keys', escaped(wanted), key ? {key: text} : {}));
  }

  function openAddressedKey(text) {
    let key = null;
    try {
      if (text) key = unescaped(text);
    } catch (error) {
      tell(says, error.message, 'bad');
    }
    addressedKey = key && escaped(key);
    editor.followAddress(key);
  }

  function entryOf({key, folder, ttl, leased}, from) {
    const name = escaped(key.subarray(key.length > from ? from : 0));
    if (folder) return h('li', {class: 'folder'}, link('keys', escaped(key), name));
    return h('li', null, button(name, {class: 'link mono', title: escaped(key), onclick: () => editor.open(key)}),
      (leased || ttl > 0) && h('small', {class: 'quiet'}, leased ? 'leased' : `TTL ${span(ttl / 1000)}`));
  }

  // An entry that stays keeps its element, so a live update loses neither a click nor the focus.
  function draw(folder) {
    if (shown?.prefix !== folder.prefix || shown.delimiters !== folder.delimiters) entries.replaceChildren();
    shown = folder;
    const from = folderEnds(folder.prefix, folder.delimiters).at(-1) ?? 0;
    const ids = new Set(folder.items.map(({id}) => id));
    for (const entry of [...entries.children]) if (!ids.has(entry.dataset.id)) entry.remove();
    let following = entries.firstChild;
    for (const item of folder.items) {
      if (following?.dataset.id === item.id) following = following.nextSibling;
      else entries.insertBefore(entryOf(item, from), following).dataset.id = item.id;
    }
    show(crumbs, path(folder));
    count.textContent = countOf(folder);
    more.hidden = !folder.more;
  }

  let listings = 0;  // only the latest one is shown
  let pending = 0;
  // Resolves with whether the folder was read.
  async function list() {
    const listing = ++listings;
    ++pending;
    try {
      const folder = await readFolder(wanted, delimiters.value, pages);
      if (listing === listings) draw(folder);
      return true;
    } catch (error) {
      if (listing === listings) tell(says, error.message, 'bad');
      return false;
    } finally {
      --pending;
    }
  }

  async function start(text) {
    prefix.value = text;
    pages = 1;
    tell(says, '');
    live.follow(null);
    try {
      wanted = unescaped(text);
    } catch (error) {
      return tell(says, error.message, 'bad');
    }
    const own = wanted;
    if (await list() && own === wanted) live.follow(own);
  }

  // However many keys change, there is one listing at a time, and a pause before each.
  let timer = null;
  function refreshSoon() {
    timer ??= setTimeout(async () => {
      timer = null;
      if (!document.hidden && place.isConnected && (pending > 0 || !(await list()))) refreshSoon();
    }, REFRESH);
  }

  function onChange(event) {
    const key = fromBase64(event.key);
    editor.noteChange(inUrl(key), event);
    if (timer !== null) return;
    const id = inUrl(key.subarray(0, folderEnds(key, shown.delimiters).find((end) => end > shown.prefix.length)));
    const listed = shown.items.some((item) => item.id === id);
    const beyond = shown.more && id > shown.items.at(-1)?.id;
    if (pending > 0 || (event.type === 'PUT' ? !listed && !beyond : listed)) refreshSoon();
  }

  delimiters.addEventListener('change', () => start(escaped(wanted)));
  more.addEventListener('click', () => {
    ++pages;
    list();
  });
  return (topic, argument, query) => {
    if (topic !== undefined) return;
    start(argument || (granted[0] ?? ''));
    openAddressedKey(query.get('key'));
  };
}
