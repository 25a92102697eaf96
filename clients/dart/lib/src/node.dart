import 'dart:async';
import 'dart:io';

import 'connection.dart';
import 'credentials.dart';
import 'failure.dart';
import 'observed_socket.dart';
import 'scope.dart';
import 'wire.dart';

const _connectTimeout = Duration(seconds: 10);
// A new connection may follow a failed handshake, so it needs the present contents of the credential files.
const _maxCredentialAge = Duration(milliseconds: 50);

/// One endpoint, and its connection, which is opened on first use and again after it has broken.
final class Node {
  Node(String endpoint, this._credentials, {this.serverName}) : uri = _parse(endpoint, secure: _credentials.secure);

  final Uri uri;
  final Credentials _credentials;
  final String? serverName;
  final _scope = Scope();
  final _retired = <Connection>[];
  Connection? _connection;
  Identity? _identity;
  Future<Connection>? _connecting;

  /// Throws a [Failure] if there is no connection within [limit]. The attempt continues, for later calls.
  Future<Connection> connect(Duration limit, Scope scope) async {
    if (_connection case final connection? when connection.isOpen) {
      if (_identity == _credentials.current()) return connection;
      // Calls in progress stay on it, for as long as the node accepts its credentials.
      _retired
        ..retainWhere((each) => each.isOpen)
        ..add(connection..retire());
      _connection = null;
    }
    return await scope.wait(limit, _connecting ??= _open().whenComplete(() => _connecting = null)) ??
        (throw Failure.unsent('cannot connect to $uri: no answer within ${limit.inMilliseconds} ms'));
  }

  Future<void> close() async {
    _scope.cancel();
    await Future.wait([..._retired, ?_connection].map((each) => each.close()));
  }

  Future<Connection> _open() async {
    final attempt = Scope(_scope);
    final identity = _credentials.current(_maxCredentialAge);
    ObservedSocket? socket;
    final http = HttpClient()
      ..findProxy = null
      ..connectionFactory = (_, _, _) async {
        // A redirect could lead the token to another host, or out of TLS.
        if (socket != null) throw const HttpException('the server sent a redirect; give the address of a node');
        final task = await Socket.startConnect(uri.host, uri.port);
        attempt.onCancel(task.cancel);
        return ConnectionTask.fromSocket(
          _secure(task, identity.tls, attempt).then((ready) => socket = ObservedSocket(ready)),
          task.cancel,
        );
      };
    Future<Connection> handshake() async {
      final webSocket = await WebSocket.connect(
        '$uri',
        protocols: ['troupe.v1'],
        compression: CompressionOptions.compressionOff,
        customClient: http,
      );
      bool isOutdated(Duration maxAge) => !_credentials.current(maxAge).sameCallerAs(identity);
      final connection = Connection(uri, webSocket, socket!, isOutdated);
      await connection.hello(identity.token);
      return connection;
    }

    Connection? connection;
    try {
      connection = await attempt.wait(_connectTimeout, handshake());
      _identity = identity;
      return _connection = connection ?? (throw Failure.unsent('cannot connect to $uri: no answer'));
    } on Failure {
      rethrow;
    } on Exception catch (error) {
      throw Failure.unsent("cannot connect to $uri, which must be a node's --http address: $error");
    } finally {
      attempt.cancel();
      http.close(force: true);
      if (connection == null) socket?.destroy();
    }
  }

  Future<Socket> _secure(ConnectionTask<Socket> task, SecurityContext? tls, Scope attempt) async {
    var socket = await task.socket;
    socket.setOption(SocketOption.tcpNoDelay, true);
    if (uri.isScheme('wss')) socket = await SecureSocket.secure(socket, host: serverName ?? uri.host, context: tls);
    if (!attempt.cancelled) return socket;
    socket.destroy();
    throw const SocketException('the attempt was abandoned');
  }
}

Uri _parse(String given, {required bool secure}) {
  final endpoint = given.replaceFirst(RegExp('^http://'), '');
  final bare = !endpoint.contains('://');
  final uri = Uri.tryParse(bare ? '${secure ? 'wss' : 'ws'}://$endpoint' : endpoint);
  if (uri == null ||
      !(uri.isScheme('ws') || uri.isScheme('wss')) ||
      uri.host.isEmpty ||
      (bare && !uri.hasPort) ||
      uri.port > 65535) {
    invalid('the endpoint "$endpoint" must be host:port, or a ws:// or wss:// URL');
  }
  if (secure && uri.isScheme('ws')) invalid('a token and TLS options need wss://, but the endpoint is "$endpoint"');
  return uri.replace(
    port: uri.hasPort ? uri.port : (uri.isScheme('wss') ? 443 : 80),
    path: uri.path.length > 1 ? uri.path : '/v1/rpc',
  );
}
