import 'errors.dart';
import 'failover.dart';
import 'isolate_local.dart';
import 'log.dart';
import 'node.dart';
import 'request_ids.dart';
import 'scope.dart';
import 'watchdog.dart';
import 'wire.dart';

/// The options that every call takes.
final class CallOptions {
  const CallOptions({this.timeout, this.traceparent});

  /// The deadline of the call with all its retries. For a stream, that of opening it.
  final Duration? timeout;

  /// A W3C trace context, which the nodes continue. They ignore a malformed one.
  final String? traceparent;
}

const _maxCalls = 16384;
const _maxTraceparentLength = 128;
// Their calls may wait for a locked key, or carry large values. So an attempt lasts as long as its node serves.
const _watchedServices = [
  '/troupe.kv.v1.KvService/',
  '/troupe.messaging.v1.DurableTopicService/',
  '/troupe.messaging.v1.StatePoolService/',
];

/// The connections, calls and request IDs of a client, none of which a copy in another isolate may share.
final class _Activity {
  _Activity(this.nodes) : failover = Failover(nodes);

  final List<Node> nodes;
  final Failover failover;
  final scope = Scope();
  final ids = RequestIds();
  late final watchdog = Watchdog(nodes, scope);
  var calls = 0;
}

/// Makes the calls of one client.
final class Caller {
  Caller(List<Node> Function() newNodes, this._defaultTimeout, this.log)
    : _activity = IsolateLocal(() => _Activity(newNodes()));

  final Log log;
  final Duration _defaultTimeout;
  final IsolateLocal<_Activity> _activity;

  List<Node> get nodes => _activity.value.nodes;
  Failover get failover => _activity.value.failover;
  Scope get scope => _activity.value.scope;
  Watchdog get watchdog => _activity.value.watchdog;

  Duration timeoutOf(CallOptions? options) {
    final timeout = options?.timeout ?? _defaultTimeout;
    if (timeout <= Duration.zero) invalid('the timeout must be positive, and is $timeout');
    return shorter(timeout, forever);
  }

  /// Drops a trace context that is far too long, on which a node would close the connection.
  String? traceparentOf(CallOptions? options) {
    final traceparent = options?.traceparent;
    return traceparent == null || traceparent.length > _maxTraceparentLength ? null : traceparent;
  }

  Future<Fields> call(
    String method,
    Json request,
    CallOptions? options, {
    Retry retry = Retry.read,
    Duration hold = Duration.zero,
  }) => _run(method, (_) => request, timeoutOf(options), traceparentOf(options), retry, hold);

  /// Makes a call that carries a request ID, and so takes effect once.
  Future<Fields> write(String method, Json request, CallOptions? options, {bool toActor = false}) async {
    final capped = CallOptions(timeout: shorter(timeoutOf(options), deduplicationTime));
    final clock = Stopwatch();
    return _activity.value.ids.use((id, onIdInUse) {
      final timeout = timeoutOf(remaining(capped, clock));
      clock.start();
      return _run(
        method,
        (attempt) => {...request, 'request_id': id, if (toActor && attempt.repeated) 'retry': true},
        timeout,
        traceparentOf(options),
        toActor ? Retry.ifDurable : Retry.write,
        // A slow attempt is not abandoned, because an actor that is not durable would refuse the next one.
        toActor ? forever : Duration.zero,
        onIdInUse,
      );
    });
  }

  /// The options for the next step of a call that began when [clock] was started.
  CallOptions remaining(CallOptions? options, Stopwatch clock) {
    final left = timeoutOf(options) - clock.elapsed;
    if (left <= Duration.zero) throw const UnavailableException(Code.deadlineExceeded, 'the call has timed out');
    return CallOptions(timeout: left, traceparent: options?.traceparent);
  }

  Future<void> close() async {
    scope.cancel();
    await Future.wait(nodes.map((node) => node.close()));
  }

  Future<Fields> _run(
    String method,
    Json Function(Attempt) request,
    Duration timeout,
    String? traceparent,
    Retry retry,
    Duration hold, [
    void Function()? onIdInUse,
  ]) async {
    final activity = _activity.value;
    final _Activity(:failover, :scope, :watchdog) = activity;
    if (activity.calls >= _maxCalls) {
      throw const UnavailableException(Code.resourceExhausted, '$_maxCalls calls are in progress; await some first');
    }
    final isWatched = _watchedServices.any(method.startsWith);
    Future<Fields> send(Attempt attempt) {
      Future<Fields> call([Scope? watched]) =>
          attempt.connection.unary(method, request(attempt), attempt.timeout, traceparent, watched);
      return isWatched ? watchdog.guard(attempt, hold, call) : call();
    }

    activity.calls++;
    try {
      return await failover.run(retry, timeout, scope, send, hold: isWatched ? forever : hold, onIdInUse: onIdInUse);
    } finally {
      activity.calls--;
    }
  }
}
