import 'actor_ref.dart';
import 'appender.dart';
import 'caller.dart';
import 'cluster_binding.dart';
import 'credentials.dart';
import 'durable_topic.dart';
import 'isolate_local.dart';
import 'kv.dart';
import 'log.dart';
import 'node.dart';
import 'platform.dart';
import 'pubsub.dart';
import 'state_pool.dart';
import 'wire.dart';
import 'worker_pool.dart';

const _defaultTimeout = Duration(seconds: 10);

/// A client of one cluster. Make one, and share it. It connects on first use.
///
/// A client that is sent to another isolate arrives as a new client with the same settings and its own connections.
final class TroupeClient {
  /// Each of the [endpoints] is the `host:port` of a node's HTTP port, or a `ws://` or `wss://` URL, or several with
  /// commas. They are tried in a random order, so that clients spread over the nodes, unless [inOrder] is set.
  ///
  /// [caFile], [certFile], [keyFile] and [tokenFile] are read again when they change. Instead, [tls] can have the
  /// trusted CAs and the client certificate. A [token] implies TLS, so that it is never sent in the clear. [serverName]
  /// is the name to expect in the nodes' certificates, instead of the endpoint's host. Without [tls] and [caFile], the
  /// CA comes from `TROUPE_TLS_CA` if that is set.
  ///
  /// [timeout] is the deadline of calls that set none. By default, [log] writes to stderr. [environment] replaces that
  /// of the process.
  ///
  /// A browser takes no files, [tls] or [serverName], and logs to its console.
  factory TroupeClient(
    List<String> endpoints, {
    bool inOrder = false,
    String? token,
    String? tokenFile,
    SecurityContext? tls,
    String? caFile,
    String? certFile,
    String? keyFile,
    String? serverName,
    Duration timeout = _defaultTimeout,
    Log log = logToStderr,
    Map<String, String>? environment,
  }) {
    if (isBrowser && (tls ?? serverName) != null) {
      invalid('a browser uses its own certificates; remove tls and serverName, and use wss:// URLs');
    }
    // The certificate and the token in the variables may be for another cluster than these endpoints.
    if (tls == null) caFile ??= _variable(environment, 'TLS_CA');
    final files = (ca: caFile, cert: certFile, key: keyFile, token: tokenFile);
    final credentials = Credentials(tls: tls, token: token, files: files, log: guarded(log));
    final cluster = ClusterBinding(guarded(log));
    final addresses = [
      for (final each in endpoints.expand((list) => list.split(',')))
        if (each.trim().isNotEmpty) each.trim(),
    ];
    List<Node> newNodes() {
      final nodes = [for (final each in addresses) Node(each, credentials, cluster, serverName: serverName)];
      return inOrder ? nodes : (nodes..shuffle());
    }

    final caller = Caller(newNodes, timeout, guarded(log));
    // Making the nodes also checks their addresses.
    if (caller.nodes.isEmpty) invalid('give at least one endpoint');
    return TroupeClient._(caller);
  }

  /// Takes the endpoints from `TROUPE_ENDPOINT`, which must list HTTP ports, and the credentials that the arguments
  /// leave out from the CLI's other variables. [environment] replaces that of the process.
  factory TroupeClient.fromEnvironment({
    Map<String, String>? environment,
    bool inOrder = false,
    String? token,
    String? tokenFile,
    SecurityContext? tls,
    String? caFile,
    String? certFile,
    String? keyFile,
    String? serverName,
    Duration timeout = _defaultTimeout,
    Log log = logToStderr,
  }) {
    String? variable(String name) => _variable(environment, name);

    // A token would replace the identity of the caller's certificate, and a SecurityContext may have one.
    if (token == null && certFile == null && tls == null) {
      tokenFile ??= variable('TOKEN_FILE');
      if (tokenFile == null) token = variable('TOKEN')?.trim();
    }
    if (tls == null) {
      certFile ??= variable('TLS_CERT');
      keyFile ??= variable('TLS_KEY');
    }
    return TroupeClient(
      [variable('ENDPOINT') ?? '127.0.0.1:7301'],
      inOrder: inOrder,
      token: token,
      tokenFile: tokenFile,
      tls: tls,
      caFile: caFile,
      certFile: certFile,
      keyFile: keyFile,
      serverName: serverName,
      timeout: timeout,
      log: log,
      environment: environment,
    );
  }

  static String? _variable(Map<String, String>? environment, String name) {
    final value = (environment ?? processEnvironment)['TROUPE_$name'];
    return value == '' ? null : value;
  }

  TroupeClient._(this._caller)
    : _appender = IsolateLocal(() => Appender(_caller)),
      kv = Kv(_caller, encodeTextKey, decodeTextKey),
      binaryKv = Kv(_caller, (key) => key, (key) => key),
      pubsub = PubSub(_caller);

  final Caller _caller;
  final IsolateLocal<Appender> _appender;

  /// The store, with keys as UTF-8 text.
  final Kv<String> kv;

  /// The same store, with keys as bytes.
  final Kv<List<int>> binaryKv;
  final PubSub pubsub;

  /// [name] is that of an exposed actor, or the type and ID of a virtual one, such as `counter:42`.
  ActorRef actor(String name) => ActorRef(_caller, name);

  /// A handle for the durable topic of this name. It makes no call.
  DurableTopic topic(String name) => DurableTopic(_caller, _appender, name);

  /// A handle for the worker pool of this name. It makes no call.
  WorkerPool workerPool(String name) => WorkerPool(_caller, name);

  /// A handle for the state pool of this name. It makes no call.
  StatePool statePool(String name) => StatePool(_caller, name);

  /// Fails the calls in progress, and ends all streams and workers. An open client keeps its program running.
  Future<void> close() => _caller.close();
}
