// The keyspaces of etcd's API. keyspace.js shows the keys of one.
import {bytesInUnitsOf, h, link, number, period, quiet, section, table} from './dom.js';
import {STORED_PACE, listing} from './load.js';
import {api} from './request.js';
import {canMonitor} from './session.js';

const warned = (warn, text) => h('span', {class: warn && 'warn'}, text);

const row = ({name, state, shard, revision, leases, bytes: size, settings}) => [
  link('keyspace', name), warned(state !== 'OPEN', state.toLowerCase()), number(shard), number(revision), number(leases),
  warned(size >= 0.8 * settings.quota_bytes, bytesInUnitsOf(settings.quota_bytes, size)), bytesInUnitsOf(settings.quota_bytes),
  settings.history_ms > 0 ? period(settings.history_ms) : 'all'];

const keyspaceListing = () => listing('etcd-keyspaces', 'etcd keyspaces', STORED_PACE, async (limit) => {
  const all = (await api('keyspaces')).keyspaces;
  return {more: all.length > limit, content: table(['Keyspace', 'State', '#Shard', '#Revision', '#Leases', '#Size', '#Quota', '#History'],
    all.slice(0, limit).map(row), 'No keyspaces. Start the nodes with --etcd-listen, and write a key with an etcd client.')};
}, quiet('Their keys are separate from the native keys. Change them with etcdctl.'));

export function keyspaces(place, user) {
  if (canMonitor(user)) return place.append(keyspaceListing().element);
  place.append(section(null, 'etcd keyspaces',
    user.keyspace && h('p', null, 'You may read the keyspace ', link('keyspace', user.keyspace.name), '.'),
    quiet('Listing all keyspaces needs the monitor permission.')));
}
