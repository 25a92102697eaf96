// One etcd keyspace, read-only: a `page` of the keys with a `prefix`, or a single `key`. Keys and prefixes have the
// escapes of bytes.js.
import {escaped, fromBase64, inUrl, unescaped} from './bytes.js';
import {dataSection, pager, readFilledPage} from './data_section.js';
import {ask, counted, figures, h, href, link, mono, number, table} from './dom.js';
import {pageOf} from './listing.js';
import {valueBlock} from './value.js';

// In hexadecimal, as etcdctl takes it.
const leaseOf = ({lease}) => lease !== '0' && mono(BigInt(lease).toString(16));

function keyRow(name, item) {
  const key = escaped(fromBase64(item.key));
  return [
    h('a', {class: 'mono verbatim', href: href('keyspace', name, {key})}, key),
    number(item.version),
    number(item.mod_revision),
    leaseOf(item),
  ];
}

async function keyPage(name, prefix, token) {
  const route = `/api/v1/keyspace/keys?prefix=${inUrl(unescaped(prefix))}`;
  const read = (from) => ask(`${route}&${new URLSearchParams({keyspace: name, page_token: from})}`);
  const {kvs, next_page_token: next} = await readFilledPage(read, 'kvs', token);
  return [
    kvs.length > 0 && table(['Key', '#Version', '#Mod revision', 'Lease'], kvs.map((item) => keyRow(name, item))),
    pager(counted(kvs.length, 'key', 'keys') + (token || next ? ' on this page' : ''), {
      'First page': token && href('keyspace', name, {prefix}),
      'Next page': next && href('keyspace', name, {prefix, page: next}),
    }),
  ];
}

async function singleKey(name, key) {
  const item = await ask(`/api/v1/keyspace/key?keyspace=${encodeURIComponent(name)}&key=${inUrl(unescaped(key))}`);
  return [
    figures(['Version', number(item.version)], ['Create revision', number(item.create_revision)],
      ['Mod revision', number(item.mod_revision)], ['Lease', leaseOf(item) || 'none']),
    valueBlock(fromBase64(item.value), 'value.bin'),
  ];
}

function prefixForm(name, prefix) {
  const field = h('input', {id: 'prefix', value: prefix, autocomplete: 'off', spellcheck: 'false'});
  const search = (event) => {
    event.preventDefault();
    location.hash = href('keyspace', name, {prefix: field.value});
  };
  return h('form', {role: 'search', class: 'filter', onsubmit: search},
    h('label', null, 'Key prefix', field), h('button', {type: 'submit'}, 'Search'));
}

export function keyspace(place, user, name, query) {
  const parent = h('a', {href: '#keyspaces'}, 'etcd keyspaces');
  if (query.has('key')) {
    const key = query.get('key');
    return pageOf(place, dataSection('etcd-key', [parent, link('keyspace', name), key], () => singleKey(name, key)));
  }
  const prefix = query.get('prefix') ?? '';
  const read = () => keyPage(name, prefix, query.get('page') ?? '');
  return pageOf(place, dataSection('etcd-keys', [parent, name], read, prefixForm(name, prefix)));
}
