// One etcd keyspace, read-only: a `page` of the keys with a `prefix`, or a single `key`. Keys and prefixes have the
// escapes of bytes.js.
import {escapedBase64, fromBase64, inUrl, unescaped} from './bytes.js';
import {counted, field, figures, h, href, link, mono, named, number, searchForm, submit, table, tokenPager} from './dom.js';
import {dataSection} from './load.js';
import {ask, readFilledPage} from './request.js';
import {valueBlock} from './value.js';

// In hexadecimal, as etcdctl takes it.
const leaseOf = ({lease}) => lease !== '0' && mono(BigInt(lease).toString(16));

function keyRow(name, item) {
  const key = escapedBase64(item.key);
  return [
    h('a', {class: 'mono', href: href('keyspace', name, {key})}, named(key)),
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
    tokenPager(counted(kvs.length, 'key', 'keys') + (token || next ? ' on this page' : ''), token, next,
      (page) => href('keyspace', name, {prefix, ...page})),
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

export function keyspace(place, user, name, query) {
  const parent = h('a', {href: '#keyspaces'}, 'etcd keyspaces');
  if (query.has('key')) {
    const key = query.get('key');
    return place.append(dataSection('etcd-key', [parent, link('keyspace', name), key], () => singleKey(name, key)));
  }
  const prefix = query.get('prefix') ?? '';
  const read = () => keyPage(name, prefix, query.get('page') ?? '');
  place.append(dataSection('etcd-keys', [parent, name], read,
    searchForm('Key prefix', field('prefix', {value: prefix}), (text) => href('keyspace', name, {prefix: text}), submit('Search'))));
}
