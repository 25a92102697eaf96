import 'dart:async';
import 'dart:typed_data';

import 'caller.dart';
import 'errors.dart';
import 'failover.dart';
import 'feed.dart';
import 'isolate_local.dart';
import 'link.dart';
import 'log.dart';
import 'publisher.dart';
import 'resuming_stream.dart';
import 'scope.dart';
import 'wire.dart';

const _service = '/troupe.messaging.v1.PubSubService';

sealed class SubscriptionEvent {}

/// Messages were lost at this point, or may have been.
final class Gap implements SubscriptionEvent {
  const Gap._(this.dropped);

  /// Null if the number is not known, as after a reconnection.
  final BigInt? dropped;
}

final class Message implements SubscriptionEvent {
  Message._(Fields message, this._link)
    : topic = message.string('topic'),
      data = message.bytes('data'),
      id = message.string('id'),
      traceparent = message.optionalString('traceparent'),
      tracestate = message.optionalString('tracestate'),
      _token = message.optionalString('ack_token');

  final String topic;
  final Uint8List data;

  /// The same in each delivery of an acknowledged message.
  final String id;
  final String? traceparent;
  final String? tracestate;
  final Link _link;
  String? _token;
  void Function()? _onAnswer;

  /// The data as UTF-8.
  String get text => decodeText(data);

  /// Whether a publisher waits for [ack] or [reject]. Otherwise they do nothing.
  bool get needsAck => _token != null;

  void ack() => _answer(null);

  /// Makes an acknowledged publish try again.
  void reject(Object cause) => _answer(describeFailure(cause));

  void _answer(String? error) {
    if (!needsAck) return;
    _link.send({
      'acks': [
        {'token': _token, 'error': ?error},
      ],
    });
    _token = null;
    _onAnswer?.call();
  }
}

/// Counts the acks that a subscription owes, because none can follow the end of its requests.
final class _Acks {
  final _owed = Expando<int>();
  Link? _leaving;

  /// Whether the listener gets the event. While leaving, the node has to deliver a message again that needs an ack.
  bool admit(SubscriptionEvent event) {
    if (event is! Message || !event.needsAck) return true;
    if (_leaving != null) return false;
    _count(event._link, 1);
    event._onAnswer = () => _count(event._link, -1);
    return true;
  }

  /// Unsubscribes once nothing is owed.
  void leave(Link link) => _count(_leaving = link, 0);

  void _count(Link link, int change) {
    final owed = _owed[link] = (_owed[link] ?? 0) + change;
    if (owed == 0 && link == _leaving) link.endRequests();
  }
}

/// The events of one subscription, for one listener. While that is paused, the node queues messages and then drops
/// them, which the listener sees as a [Gap]. Cancelling the listener closes the subscription.
final class Subscription extends StreamView<SubscriptionEvent> {
  Subscription._(this._feed, this._acks, this._log) : super(_feed.stream.where(_acks.admit));

  final Feed<SubscriptionEvent> _feed;
  final _Acks _acks;
  final Log _log;
  // Completes when the message that [handle] is at has been answered.
  Future<void>? _running;

  /// Listens, and runs [onMessage] for one message at a time. It acknowledges a message by returning, and rejects it by
  /// throwing. What it throws goes to the client's log.
  Future<void> handle(FutureOr<void> Function(Message) onMessage, {void Function(Gap)? onGap}) async {
    await for (final event in this) {
      switch (event) {
        case Gap():
          onGap?.call(event);
        case Message():
          final answered = Completer<void>();
          _running = answered.future;
          try {
            // A handler that closes its own subscription must not wait for itself.
            await runZoned(() => onMessage(event), zoneValues: {this: true});
            event.ack();
          } on Object catch (error, trace) {
            _log('the handler of a message on ${event.topic} failed', error, trace);
            event.reject(error);
          }
          _running = null;
          answered.complete();
      }
    }
  }

  /// Unsubscribes, and waits up to [timeout] for the listener to work through all that was received.
  /// Messages of `publishAcked` that it has not got yet are left to the publisher's next attempt.
  Future<void> drainAndClose({Duration timeout = const Duration(seconds: 10)}) =>
      _feed.drain(timeout, _acks.leave, const Gap._(null));

  /// Waits up to [timeout] for a running handler, and ends the stream. Other messages that were received are dropped,
  /// and count as rejected.
  Future<void> close({Duration timeout = const Duration(seconds: 10)}) async {
    _feed.mute();
    if (Zone.current[this] == null) await _running?.timeout(timerDelay(timeout), onTimeout: () {});
    await _feed.close();
  }
}

/// How many subscriptions acknowledged a message, and how many attempts that took.
typedef Receipt = ({int acknowledged, int attempts});

/// Messages that are not stored, and reach the subscriptions that exist when they are published.
final class PubSub {
  PubSub(Caller caller) : _caller = caller, _publisher = IsolateLocal(() => Publisher(caller));

  final Caller _caller;
  final IsolateLocal<Publisher> _publisher;

  /// Delivers at most once, in the order of the calls, which need not be awaited one by one.
  ///
  /// With [to], only subscriptions with that client name get the message.
  Future<void> publish(String topic, List<int> data, {String? to, CallOptions? options}) async =>
      _publisher.value.publish(_encode(topic, data, to, options), _caller.timeoutOf(options));

  /// Waits until the subscribers have acknowledged the message, which they may get more than once.
  ///
  /// By default the node makes 5 attempts, and its [backoff] starts at 100 ms and doubles.
  Future<Receipt> publishAcked(
    String topic,
    List<int> data, {
    String? to,
    String? id,
    int? maxAttempts,
    Duration? backoff,
    CallOptions? options,
  }) async {
    final request = {
      'message': {..._encode(topic, data, to, options), 'id': id ?? randomId()},
      'max_attempts': ?maxAttempts,
      if (backoff != null) 'backoff_ms': milliseconds('backoff', backoff),
    };
    final receipt = await _caller.call('$_service/PublishAcked', request, options, retry: Retry.write, hold: forever);
    return (acknowledged: receipt.number('acknowledged'), attempts: receipt.number('attempts'));
  }

  /// Completes once the subscription is established, so that it gets every later message or a [Gap].
  ///
  /// One subscription of a queue [group] gets each message. Direct messages are addressed to the name [client].
  Future<Subscription> subscribe(String pattern, {String? group, String? client, CallOptions? options}) async {
    final request = {
      'open': {'pattern': pattern, 'group': ?group, 'client': ?client, 'subscriber_id': randomId()},
    };
    final source = ResumingStream(
      _caller,
      '$_service/Subscribe',
      request,
      options,
      isOpen: (response) => response.flag('opened'),
      duplex: true,
    );
    await source.open();
    var connections = 0;
    return Subscription._(
      Feed(source, (response) {
        final gap = response.message('gap');
        return [
          if (source.isOpen(response) && connections++ > 0) const Gap._(null),
          if (gap != null) Gap._(gap.uint64('dropped') == BigInt.zero ? null : gap.uint64('dropped')),
          for (final message in response.list<Fields>('messages')) Message._(message, source.link),
        ];
      }),
      _Acks(),
      _caller.log,
    );
  }

  Json _encode(String topic, List<int> data, String? to, CallOptions? options) => {
    'topic': topic,
    'data': encodeBytes(data),
    'to': ?to,
    'traceparent': ?_caller.traceparentOf(options),
  };
}
