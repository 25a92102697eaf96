import 'dart:async';
import 'dart:convert';
import 'dart:io';

import 'package:troupe/src/wire.dart';
import 'package:troupe/troupe.dart';

import 'harness.dart';

/// A call that a test answers by hand.
final class FakeCall {
  FakeCall(this.first, this._socket);

  final Fields first;
  final WebSocket _socket;
  final _later = StreamController<Fields>();
  late final _frames = StreamIterator(_later.stream);

  /// The highest `taken` so far.
  var taken = 0;

  Fields get request => first.message('message')!;

  /// The next frame that has this field. A heartbeat does not count as a `message`.
  Future<Fields> frameWith(String field) async {
    while (await _frames.moveNext()) {
      final frame = _frames.current;
      if (frame.json.containsKey(field) && frame.message('message')?.json.isEmpty != true) return frame;
    }
    throw StateError('no frame has $field');
  }

  Future<Fields> heartbeat() async {
    while (await _frames.moveNext() && _frames.current.message('message')?.json.isEmpty != true) {}
    return _frames.current;
  }

  void send(Json message) => _write({'message': message});

  void reply([Json message = const {}]) => _write({
    'message': message,
    'status': {'code': 0},
  });

  void end() => _write({
    'status': {'code': 0},
  });

  void fail(Code code, [String? type, Json detail = const {}]) => _write({
    'status': {
      'code': code.index,
      'message': 'this node is stopping; nothing was done',
      'details': [
        if (type != null) {'@type': 'type.googleapis.com/$type', ...detail},
      ],
    },
  });

  void failCall(Code code, String reason, String delivery) =>
      fail(code, 'troupe.actor.v1.CallError', {'reason': reason, 'delivery': delivery});

  void sendRaw(Object frame) => _socket.add(frame);

  void disconnect() => _socket.close().ignore();

  void _write(Json frame) => sendRaw(jsonEncode({'id': first.number('id'), ...frame}));
}

/// A WebSocket server that sends nothing by itself but the reply to `hello`.
final class FakeNode {
  FakeNode._(this._server) {
    _server.listen(_accept);
    cleanUp(() async {
      await _server.close(force: true);
      for (final socket in _sockets) {
        socket.close().ignore();
      }
    });
  }

  static Future<FakeNode> start([SecurityContext? tls]) async {
    final address = InternetAddress.loopbackIPv4;
    return FakeNode._(await (tls == null ? HttpServer.bind(address, 0) : HttpServer.bindSecure(address, 0, tls)));
  }

  final HttpServer _server;
  final _sockets = <WebSocket>[];
  final _calls = StreamController<FakeCall>();
  late final _unread = StreamIterator(_calls.stream);
  Json? greeting = {'hello': <String, Object?>{}};

  /// The frame that names the node's cluster.
  Json? identity;
  FakeNode? redirectTo;
  var callCount = 0;
  final tokens = <String>[];

  String get endpoint => '127.0.0.1:${_server.port}';
  int get connectionCount => _sockets.length;

  Future<FakeCall> nextCall() async {
    await _unread.moveNext();
    return _unread.current;
  }

  Future<void> _accept(HttpRequest request) async {
    if (redirectTo case final other?) {
      await request.response.redirect(Uri.parse('http://${other.endpoint}/v1/rpc'));
      return;
    }
    expect([request.uri.path, request.headers.value('sec-websocket-protocol')], ['/v1/rpc', 'troupe.v1']);
    final socket = await WebSocketTransformer.upgrade(request, protocolSelector: (_) => 'troupe.v1');
    _sockets.add(socket);
    final calls = <int, FakeCall>{};
    await for (final text in socket) {
      final frame = jsonDecode(text as String) as Fields;
      if (frame.json.containsKey('hello')) {
        tokens.add(frame.message('hello')!.string('token'));
        if (identity != null) socket.add(jsonEncode(identity));
        if (greeting != null) socket.add(jsonEncode(greeting));
      } else if (frame.string('method').startsWith('/grpc.health.')) {
        continue;
      } else if (frame.json.containsKey('method')) {
        callCount++;
        _calls.add(calls[frame.number('id')] = FakeCall(frame, socket));
      } else if (calls[frame.number('id')] case final call?) {
        if (frame.number('taken') > 0) call.taken = frame.number('taken');
        call._later.add(frame);
      }
    }
  }
}

void quiet(String message, [Object? error, StackTrace? trace]) {}

/// Two nodes, and a client that tries them in order.
Future<(TroupeClient, FakeNode, FakeNode)> startCluster({Log log = quiet}) async {
  final (a, b) = (await FakeNode.start(), await FakeNode.start());
  final client = TroupeClient([a.endpoint, b.endpoint], inOrder: true, timeout: deadline, log: log);
  cleanUp(client.close);
  return (client, a, b);
}

/// When this returns, each side has handled the frames that the other had sent.
Future<void> roundTrip(TroupeClient client, FakeNode node) async {
  for (var i = 0; i < 2; i++) {
    final read = client.kv.get('k');
    (await node.nextCall()).reply();
    await read;
  }
}
