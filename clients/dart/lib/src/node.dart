import 'dart:async';

import 'cluster_binding.dart';
import 'connection.dart';
import 'credentials.dart';
import 'failure.dart';
import 'platform.dart';
import 'scope.dart';
import 'wire.dart';

// A silent handshake is given up, since a balancer may lead the next one to a machine that is alive. That one gets
// twice as long, in case the link is only slow.
const _minConnectTimeout = Duration(seconds: 1);
const _maxConnectTimeout = Duration(seconds: 10);
// A new connection may follow a failed handshake, so it needs the present contents of the credential files.
const _maxCredentialAge = Duration(milliseconds: 50);

/// One endpoint, and its connection, which is opened on first use and again after it has broken.
final class Node {
  Node(String endpoint, this._credentials, this._cluster, {this.serverName})
    : uri = _parse(endpoint, secure: _credentials.secure) {
    _cluster.addEndpoint(uri);
  }

  final Uri uri;
  final Credentials _credentials;
  final ClusterBinding _cluster;
  final String? serverName;
  final _scope = Scope();
  final _retired = <Connection>[];
  Connection? _connection;
  Identity? _identity;
  Future<Connection>? _connecting;
  var _connectTimeout = _minConnectTimeout;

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
    final channel = newChannel(uri, identity.tls, serverName);
    Future<Connection> handshake() async {
      await channel.open(attempt);
      bool isOutdated(Duration maxAge) => !_credentials.current(maxAge).sameCallerAs(identity);
      final connection = Connection(uri, channel, _cluster, isOutdated);
      await connection.hello(identity.token);
      return connection;
    }

    Connection? connection;
    try {
      final clock = Stopwatch()..start();
      connection = await attempt.wait(_connectTimeout, handshake());
      _connectTimeout = _clamp(clock.elapsed * 2, _minConnectTimeout, _maxConnectTimeout);
      _identity = identity;
      return _connection = connection ?? (throw Failure.unsent('cannot connect to $uri: no answer'));
    } on Failure {
      rethrow;
    } on Exception catch (error) {
      // The program's code may not show why it uses TLS.
      final named = identity.tls != null && processEnvironment.containsKey('TROUPE_TLS_CA');
      final hint = named ? '; if the node has no TLS, unset TROUPE_TLS_CA' : '';
      throw Failure.unsent("cannot connect to $uri, which must be a node's --http address: $error$hint");
    } finally {
      attempt.cancel();
      if (connection == null) channel.destroy();
    }
  }
}

Duration _clamp(Duration value, Duration min, Duration max) => value < min ? min : (value > max ? max : value);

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
  if (secure && uri.isScheme('ws')) {
    invalid('a token and TLS options need wss://, as does TROUPE_TLS_CA, but the endpoint is "$endpoint"');
  }
  return uri.replace(
    port: uri.hasPort ? uri.port : (uri.isScheme('wss') ? 443 : 80),
    path: uri.path.length > 1 ? uri.path : '/v1/rpc',
  );
}
