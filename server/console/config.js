// The settings of all nodes, and where each comes from.
import {ask, h, show, table} from './dom.js';

export function config(place) {
  const list = h('section');
  place.append(list);
  const load = () => ask('/api/v1/config').then(({nodes}) => {
    const names = nodes.find((node) => !node.error)?.settings.map((setting) => setting.name) ?? [];
    show(list, h('h2', null, 'Configuration'),
      h('p', {class: 'quiet'}, 'Flags override environment variables, which override the config file.'),
      table(['Setting', ...nodes.map((node) => node.name)], names.map((name) => [
        h('code', null, name),
        ...nodes.map((node) => {
          if (node.error) return h('span', {class: 'bad'}, 'unreachable');
          const setting = node.settings.find((each) => each.name === name);
          return [h('span', {class: 'mono'}, setting?.value || '–'), h('br'), h('small', {class: 'quiet'}, setting?.origin ?? '')];
        }),
      ])));
  }).catch((error) => show(list, h('p', {class: 'bad'}, error.message)));
  return (topic) => {
    if (topic === undefined) load();
  };
}
