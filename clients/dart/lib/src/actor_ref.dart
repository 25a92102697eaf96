import 'caller.dart';
import 'failover.dart';
import 'values.dart';
import 'wire.dart';

/// Calls one actor with JSON. A call to a durable actor takes effect once, and any other at most once.
///
/// For a durable actor, calls with the same `idempotencyKey` take effect once, from any client, for at least 24 hours.
final class ActorRef {
  ActorRef(this._caller, this.name);

  final Caller _caller;
  final String name;

  /// Waits for the reply, which is null if there is none. A null [argument] is sent as none.
  Future<Object?> ask(String method, {Object? argument, String? idempotencyKey, CallOptions? options}) async =>
      decodeValue((await _call('Ask', method, argument, idempotencyKey, options)).string('json'));

  /// Waits until the message is in the actor's mailbox.
  Future<void> tell(String method, {Object? argument, String? idempotencyKey, CallOptions? options}) =>
      _call('Tell', method, argument, idempotencyKey, options);

  Future<Fields> _call(String rpc, String method, Object? argument, String? key, CallOptions? options) async {
    final path = '/troupe.actor.v1.ActorService/$rpc';
    final call = {
      'actor': name,
      'message': method,
      if (argument != null) 'json': encodeValue('argument', argument),
      'idempotency_key': ?key,
    };
    if (!name.contains(':')) return _caller.call(path, call, options, retry: Retry.never);
    if (key == null || key.isEmpty) return _caller.write(path, call, options, toActor: true);
    // A key outlasts a request ID, so the call can be repeated after a node has ended it at a minute.
    return _caller.call(path, call, options, retry: Retry.write, hold: forever);
  }
}
