// The keyspaces of etcd's API. It shows none of their keys.
import {api, bytesInUnitsOf, h, mono, number, period, quiet, table} from './dom.js';
import {STORED_PACE, listing, pageOf} from './listing.js';

const warned = (warn, text) => h('span', {class: warn && 'warn'}, text);

const row = ({name, state, shard, revision, leases, bytes: size, settings}) => [
  mono(name), warned(state !== 'OPEN', state.toLowerCase()), number(shard), number(revision), number(leases),
  warned(size >= 0.8 * settings.quota_bytes, bytesInUnitsOf(settings.quota_bytes, size)), bytesInUnitsOf(settings.quota_bytes),
  settings.history_ms > 0 ? period(settings.history_ms) : 'all'];

export const keyspaces = (place) => pageOf(place, listing('etcd-keyspaces', 'etcd keyspaces', STORED_PACE, async (limit) => {
  const all = (await api('keyspaces')).keyspaces;
  return {more: all.length > limit, content: all.length > 0
    ? table(['Keyspace', 'State', '#Shard', '#Revision', '#Leases', '#Size', '#Quota', '#History'], all.slice(0, limit).map(row))
    : quiet('No keyspaces. Start the nodes with --etcd-listen, and write a key with an etcd client.')};
}, quiet('Their keys are separate from the native keys. Read them with etcdctl.')));
