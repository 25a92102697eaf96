import 'dart:convert';
import 'dart:io';

import 'actor_ref.dart';
import 'caller.dart';
import 'durable_topic.dart';
import 'kv.dart';
import 'node.dart';
import 'pubsub.dart';
import 'state_pool.dart';
import 'wire.dart';
import 'worker_pool.dart';

/// A client of one cluster. Make one, and share it. It connects on first use.
final class TroupeClient {
  /// Each of the [endpoints] is the `host:port` of a node's HTTP port, or a `ws://` or `wss://` URL. They are tried in
  /// order.
  ///
  /// [tls] has the trusted CAs and the client certificate. A [token] implies TLS, so that it is never sent in the
  /// clear. [serverName] is the name to expect in the nodes' certificates, instead of the endpoint's host.
  ///
  /// [timeout] is the deadline of calls that set none.
  factory TroupeClient(
    List<String> endpoints, {
    String? token,
    SecurityContext? tls,
    String? serverName,
    Duration timeout = const Duration(seconds: 10),
  }) {
    if (endpoints.isEmpty) invalid('give at least one endpoint');
    if (token != null && !RegExp(r'^[!-~]{1,4096}$').hasMatch(token)) {
      invalid('the token must be 1 to 4,096 printable ASCII characters; remove spaces and line breaks');
    }
    final nodes = [for (final each in endpoints) Node(each, token: token, tls: tls, serverName: serverName)];
    return TroupeClient._(Caller(nodes, timeout));
  }

  TroupeClient._(this._caller)
    : kv = Kv(_caller, utf8.encode, (key) => utf8.decode(key, allowMalformed: true)),
      binaryKv = Kv(_caller, (key) => key, (key) => key),
      pubsub = PubSub(_caller);

  final Caller _caller;

  /// The store, with keys as UTF-8 text.
  final Kv<String> kv;

  /// The same store, with keys as bytes.
  final Kv<List<int>> binaryKv;
  final PubSub pubsub;

  /// [name] is that of an exposed actor, or the type and ID of a virtual one, such as `counter:42`.
  ActorRef actor(String name) => ActorRef(_caller, name);

  DurableTopic topic(String name) => DurableTopic(_caller, name);

  WorkerPool workerPool(String name) => WorkerPool(_caller, name);

  StatePool statePool(String name) => StatePool(_caller, name);

  /// Fails the calls in progress, and ends all streams and workers. An open client keeps its program running.
  Future<void> close() => _caller.close();
}
