import 'dart:convert';
import 'dart:math';
import 'dart:typed_data';

import 'package:troupe/src/frame.dart';
import 'package:troupe/src/values.dart';
import 'package:troupe/src/wire.dart';
import 'package:troupe/troupe.dart';

import 'fake_node.dart';
import 'harness.dart';

final _good = <Object?>[
  ...[null, true, '', '" 9223372036854775808', '\\', '\ufeff€😀\u0000', '\ud83d'],
  ...[0, 1 << 63, ~(1 << 63), 0.0, -0.0, 1.0, 1e19, 1e21, double.minPositive, double.maxFinite],
  ...[BigInt.two.pow(63), BigInt.two.pow(64), -BigInt.two.pow(63) - BigInt.one, BigInt.from(10).pow(40)],
];
final _bad = <Object>[
  ...[double.nan, double.infinity, DateTime(2000), Object(), (1, 2)],
  {1},
  {7: 1},
  [1].map((item) => item),
];

Object? _generate(Random random, int depth) => switch (random.nextInt(depth == 0 ? 3 : 6)) {
  0 => _good[random.nextInt(_good.length)],
  1 => (random.nextDouble() - 0.5) * pow(10.0, random.nextInt(50) - 20),
  2 => random.nextInt(1 << 32) << random.nextInt(64),
  3 => {for (var i = random.nextInt(4); i > 0; i--) '${_generate(random, 0)}': _generate(random, depth - 1)},
  _ => [for (var i = random.nextInt(4); i > 0; i--) _generate(random, depth - 1)],
};

Future<String> _refusedField(Object? Function() action) async =>
    (await expectThrows<RequestException>(action)).message.split(' ').first;

void valueTests() {
  test('a random value reads back with its types, or is refused with the field', () async {
    final random = Random(48);
    for (var i = 0; i < 2000; i++) {
      final value = _generate(random, 4);
      expect(decodeValue(encodeValue('v', value)), value);
      final tags = [value, 1, _bad[random.nextInt(_bad.length)]];
      expect(await _refusedField(() => encodeValue('v', {'tags': tags})), 'v.tags[2]');
    }
  });

  test('a frame is the JSON of its values, and one that a node would not accept is refused', () async {
    Json frameWith(Object data) => {
      'id': 1,
      'message': {
        'items': [data, '"\\ud800\n€😀', true, null, <Object>[], Json()],
      },
    };
    expect(utf8.decode(encodeFrame(frameWith(encodeBytes([255, 254])))), jsonEncode(frameWith('//4=')));

    Future<Code> refusal(Object data) async =>
        (await expectThrows<RequestException>(() => encodeFrame(frameWith(data)))).code;
    expect(await refusal('\ud83d'), Code.invalidArgument);
    expect(await refusal(encodeBytes(Uint8List(5 << 20))), Code.outOfRange);
    expect(await refusal(List.filled(250000, 0)), Code.outOfRange);
  });

  test('cycles, and what a pool or UTF-8 would change, are refused', () async {
    final (client, a, _) = await startCluster();
    final cycle = <Object>[];
    expect(await _refusedField(() => client.actor('a').ask('m', argument: cycle..add(cycle))), 'argument[0]');
    for (final wei in [BigInt.two.pow(64), '\ud83d']) {
      expect(await _refusedField(() => client.statePool('p').create(initial: {'wei': wei})), 'initial.wei');
    }
    expect(await _refusedField(() => client.kv.set('\ud83d', [])), 'key');
    expect(a.callCount, 0);
  });

  test('text keeps its byte order mark, and a key that is no text is not changed', () async {
    final (client, a, _) = await startCluster();
    final marked = base64.encode(utf8.encode('\ufeffa'));
    final seen = <String>[];
    final listing = expectThrows<RequestException>(
      () => client.kv.list('').forEach((entry) => seen.addAll([entry.key, entry.text])),
    );
    (await a.nextCall()).reply({
      'entries': [
        {'key': marked, 'value': marked},
        {'key': '/w=='},
      ],
    });
    expect([(await listing).message.contains('binaryKv'), seen.join()], [true, '\ufeffa\ufeffa']);
  });
}
