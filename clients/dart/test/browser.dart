/// Tests of what differs in a browser. check.sh compiles them with dart2js, and runs them in Node.js.
library;

import 'dart:async';
import 'dart:convert';
import 'dart:js_interop';
import 'dart:js_interop_unsafe';
import 'dart:math';

import 'package:troupe/src/scope.dart';
import 'package:troupe/src/values.dart';
import 'package:troupe/src/wire.dart';
import 'package:troupe/troupe.dart';

import 'harness.dart';

/// Replaces the browser's WebSocket, and answers each call with the same fields.
final class _FakeSocket {
  _FakeSocket(Json answer) {
    _socket['close'] = ((JSAny _) {}).toJS;
    _socket['send'] = (String text) {
      final frame = jsonDecode(text) as Json;
      sent.add(frame);
      if (frame.containsKey('hello')) Timer.run(() => reply(frame));
      if (frame.containsKey('method')) Timer.run(() => reply({'id': frame['id'], ...answer}));
    }.toJS;
    globalContext['WebSocket'] = (JSAny _, JSAny _) {
      Timer.run(() => _socket.callMethod<JSAny?>('onopen'.toJS, JSObject()));
      return _socket;
    }.toJS;
    cleanUp(client.close);
  }

  final client = TroupeClient(['node:1']);
  final sent = <Json>[];
  final _socket = JSObject();

  void reply(Json frame) => _socket.callMethod<JSAny?>('onmessage'.toJS, {'data': jsonEncode(frame)}.jsify());
}

Future<void> main() {
  test('numbers beyond 53 bits read back with their types', () async {
    final values = [
      ...[9007199254740991, -9007199254740991, 0.1234567890123456, -0.0, 1e19, 1e21, double.maxFinite],
      for (final bits in [53, 62, 64]) ...[pow(2, bits), -BigInt.two.pow(bits), BigInt.two.pow(bits) + BigInt.one],
      {'__proto__': '9007199254740993'},
    ];
    expect(decodeValue(encodeValue('v', values)), values);
    expect(decodeValue('9007199254740993'), BigInt.parse('9007199254740993'));
    for (final bad in [double.infinity, Object()]) {
      await expectThrows<RequestException>(() => encodeValue('v', bad));
    }
  });

  test('a 64-bit field is exact on both sides of 53 bits', () async {
    for (final digits in ['0', '999999999999999', '9007199254740993', '18446744073709551615']) {
      expect('${Fields({'version': digits}).uint64('version')}', digits);
    }
  });

  test('an increment is never rounded', () async {
    const sum = '9007199254740993';
    final _FakeSocket(:client, :sent) = _FakeSocket({
      'message': {'value': sum},
      'status': {'code': 0},
    });
    await expectThrows<RequestException>(() => client.kv.increment('k', by: int.parse(sum)));
    expect(sent.length, 0);
    expect((await expectThrows<RequestException>(() => client.kv.increment('k'))).message.contains(sum), true);
    expect(await client.kv.incrementBig('k', BigInt.one), BigInt.parse(sum));
  });

  test('a wait of years does not end at once', () async {
    expect(
      await Scope().wait(const Duration(days: 36500), Future.delayed(const Duration(milliseconds: 20), () => 1)),
      1,
    );
  });

  test('options that a browser cannot follow are refused', () async {
    await expectThrows<RequestException>(() => TroupeClient(['node:1'], caFile: 'ca.crt'));
    await expectThrows<RequestException>(() => TroupeClient(['node:1'], serverName: 'n1'));
  });

  test("the node's frames drive a stream's heartbeats in a background tab", () async {
    final socket = _FakeSocket({
      'message': {'opened': true},
    });
    final throttled = ZoneSpecification(
      createPeriodicTimer: (_, parent, zone, _, tick) =>
          parent.createPeriodicTimer(zone, const Duration(hours: 1), tick),
    );
    await runZoned(() => socket.client.pubsub.subscribe('#'), zoneSpecification: throttled);
    while (!socket.sent.any((frame) => jsonEncode(frame['message']) == '{}')) {
      await Future<void>.delayed(const Duration(milliseconds: 100), () => socket.reply({}));
    }
  });

  return runTests('');
}
